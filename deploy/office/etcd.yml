# etcd on db1: `etcd --config-file etcd.yml`. On db2 and db3, change the first three lines.
name: db1
advertise-client-urls: http://db1.example:2379
initial-advertise-peer-urls: http://db1.example:2380

listen-client-urls: http://0.0.0.0:2379
listen-peer-urls: http://0.0.0.0:2380
initial-cluster: db1=http://db1.example:2380,db2=http://db2.example:2380,db3=http://db3.example:2380
data-dir: /var/lib/etcd/office
# Patroni writes every few seconds, and etcd would keep each version.
auto-compaction-retention: '1'
# Patroni speaks JSON over HTTP, which etcd 3.4 turns off if it has a file of settings.
enable-grpc-gateway: true
