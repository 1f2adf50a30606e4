# PostgreSQL on db1: `patroni patroni.yml`, as the user postgres. On db2 and db3, change the name and both connect_address.
# Give the passwords in PATRONI_SUPERUSER_PASSWORD, PATRONI_REPLICATION_PASSWORD and PATRONI_RESTAPI_PASSWORD,
# the last with PATRONI_RESTAPI_USERNAME.
scope: office
name: db1

restapi:
  listen: 0.0.0.0:8008
  connect_address: db1.example:8008

etcd3:
  hosts: db1.example:2379,db2.example:2379,db3.example:2379

bootstrap:
  initdb: [encoding: UTF8, data-checksums]
  dcs:
    # A primary that dies is replaced after at most this many seconds.
    ttl: 20
    loop_wait: 2
    retry_timeout: 8
    # Each commit waits for a replica, and only that replica may take over. Without one, writes wait.
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql:
      use_pg_rewind: true
      parameters:
        # Five for each server: twenty regions and the head office need 210.
        max_connections: 250

postgresql:
  listen: 0.0.0.0:5432
  connect_address: db1.example:5432
  data_dir: /var/lib/postgresql/office
  bin_dir: /usr/lib/postgresql/15/bin
  pgpass: /var/lib/postgresql/office.pgpass
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
  parameters:
    unix_socket_directories: ''
  pg_hba:
    - host replication replicator samenet scram-sha-256
    - host all all samenet scram-sha-256
