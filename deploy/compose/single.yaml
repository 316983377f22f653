# One broker, without logins: localhost:9092 for this machine, martlet:19092 for containers. See docs/start/COMPOSE.md.
name: martlet

services:
  martlet:
    image: ${IMAGE:-localhost/martlet:latest}
    restart: unless-stopped
    stop_grace_period: 2m
    read_only: true
    environment:
      KAFKA_LISTENERS: INTERNAL://:19092,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://martlet:19092,HOST://127.0.0.1:${BROKER_PORT:-9092}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      MARTLET_BOOTSTRAP: martlet:19092
      # These are passed on from your shell. The credentials matter only if the URL is set.
      MARTLET_REMOTE_URL:
      MARTLET_REMOTE_ENDPOINT:
      MARTLET_REMOTE_REGION:
      AWS_ACCESS_KEY_ID:
      AWS_SECRET_ACCESS_KEY:
      AWS_SESSION_TOKEN:
    ports:
      - 127.0.0.1:${BROKER_PORT:-9092}:9092
      - 127.0.0.1:${CONSOLE_PORT:-9644}:9644
      - 127.0.0.1:${REGISTRY_PORT:-8081}:8081
    volumes:
      - data:/var/lib/kafka/data

volumes:
  data:
