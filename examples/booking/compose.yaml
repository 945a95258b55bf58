# A booking service with three replicas on one PostgreSQL. Run ./build-images first.
services:
  db:
    image: ./images/db
    environment:
      POSTGRES_USER: booking
      POSTGRES_PASSWORD: example
      POSTGRES_INITDB_ARGS: --wal-segsize=1
    volumes:
      - db-data:/var/lib/postgresql/data
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -U $$POSTGRES_USER"]

  app:
    image: ./images/app
    deploy:
      replicas: 3
    depends_on:
      db:
        condition: service_healthy
    environment:
      DATABASE_URL: postgres://booking:example@db/booking?sslmode=disable
      BOOKING_BUG: ${BOOKING_BUG:-none}
    ports:
      - "8080"

volumes:
  db-data:
