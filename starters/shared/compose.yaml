# The app behind Caddy, on a Linux server. vendor/skerry/docs/operate/production.md has the steps.
# Both use the machine's network: Caddy then sees each visitor's address, and the app stays on loopback.
services:
  app:
    build: .
    env_file: .env
    network_mode: host
    # The same paths inside and outside, so that commands work in both places.
    volumes:
      - ${DATA_DIR:?}:${DATA_DIR:?}
      # Add these lines for backups in folders:
      # - ${BACKUP_TO:?}:${BACKUP_TO:?}
      # - ${BACKUP_DIR:?}:${BACKUP_DIR:?}
    # As the first process of a container, a command of skerry would ignore Ctrl+C.
    init: true
    restart: unless-stopped
    stop_grace_period: 15s
    # The machine's journal rotates the log, and keeps it when an update replaces the container.
    logging:
      driver: journald
      options: { tag: skerry-app }
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']

  caddy:
    image: caddy:2
    environment:
      PUBLIC_URL: ${PUBLIC_URL:?}
      PORT: ${PORT:-8800}
    network_mode: host
    volumes:
      - ./Caddyfile:/etc/caddy/Caddyfile:ro
      - certificates:/data
    # Unlike the default driver, this one rotates the log.
    logging:
      driver: local
    restart: unless-stopped

volumes:
  certificates:
