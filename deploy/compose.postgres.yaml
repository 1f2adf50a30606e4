# Two servers that are one node, with their data in PostgreSQL. docs/features/postgres.md has the commands.
x-server: &server
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  environment:
    SKERRY_ID: office
    SKERRY_TOKEN_FILE: /etc/skerry/tokens.json
    # Set BACKUP_DIR to a directory on another disk than the database.
    SKERRY_BACKUP_DIR: /backup
    # For the Users page, set MANAGE_PEOPLE=true and TOKENS_MODE=rw.
    SKERRY_MANAGE_PEOPLE: ${MANAGE_PEOPLE:-false}
    # This database is on the same machine. For one elsewhere, set sslmode=verify-full.
    SKERRY_POSTGRES: postgres://skerry@database/skerry?sslmode=disable
    PGPASSWORD: ${PGPASSWORD:?}
  depends_on:
    database:
      condition: service_healthy
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  tmpfs:
    - /tmp
  cap_drop: [ALL]
  security_opt:
    - no-new-privileges:true

services:
  one:
    <<: *server
    volumes:
      [
        'copy-one:/data',
        '${BACKUP_DIR:-backups}:/backup',
        './tokens:/etc/skerry:${TOKENS_MODE:-ro}',
      ]
    ports: ['127.0.0.1:8800:8800']
  two:
    <<: *server
    volumes:
      [
        'copy-two:/data',
        '${BACKUP_DIR:-backups}:/backup',
        './tokens:/etc/skerry:${TOKENS_MODE:-ro}',
      ]
    ports: ['127.0.0.1:8801:8800']
  # It has no replica. To outlive a machine, give the servers the address of a replicated database instead.
  database:
    image: postgres:18
    environment:
      POSTGRES_USER: skerry
      POSTGRES_PASSWORD: ${PGPASSWORD:?}
    volumes: ['database:/var/lib/postgresql']
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --username=skerry]
      interval: 2s
      retries: 30
    restart: unless-stopped

volumes:
  copy-one:
  copy-two:
  backups:
  database:
