# One node that keeps its data in a volume. docs/operate/deploy.md has the commands.
services:
  skerry:
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    image: skerry
    environment:
      SKERRY_ID: office
      SKERRY_TOKEN_FILE: /etc/skerry/tokens.json
      SKERRY_BACKUP_DIR: /backup
      # For the Users page, set MANAGE_PEOPLE=true and TOKENS_MODE=rw.
      SKERRY_MANAGE_PEOPLE: ${MANAGE_PEOPLE:-false}
    volumes:
      - data:/data
      # Set BACKUP_DIR to a directory on another disk.
      - ${BACKUP_DIR:-backups}:/backup
      # The directory, not the file: a node sees a file that was replaced.
      - ./tokens:/etc/skerry:${TOKENS_MODE:-ro}
    ports:
      - 127.0.0.1:8800:8800
    restart: unless-stopped
    stop_grace_period: 15s
    read_only: true
    tmpfs:
      - /tmp
    cap_drop: [ALL]
    security_opt:
      - no-new-privileges:true

volumes:
  data:
  backups:
