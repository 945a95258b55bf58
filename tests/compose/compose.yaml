name: store

x-environment: &environment
  ETCD_DATA_DIR: /etcd-data
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://second:2380,etcd3=http://third.internal:2380
  ETCD_UNSAFE_NO_FSYNC: ${NO_FSYNC:-false}

x-etcd: &etcd
  image: ./image.tar
  environment: *environment
  restart: unless-stopped

services:
  etcd1:
    <<: *etcd
    command: etcd --name etcd1 --initial-advertise-peer-urls http://etcd1:2380 --advertise-client-urls http://etcd1:2379
    ports: ["23791:2379"]
    volumes: ["./data/etcd1:/etcd-data"]
    mem_limit: 1g
  etcd2:
    <<: *etcd
    container_name: second
    depends_on: [etcd1]
    environment:
      <<: *environment
      ETCD_NAME: etcd2
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://second:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://second:2379
    volumes: ["data2:/etcd-data/"]
  etcd3:
    <<: *etcd
    networks:
      default:
        aliases: [third.internal]
    entrypoint: [etcd, --name=etcd3]
    command:
      - --initial-advertise-peer-urls=http://third.internal:2380
      - --advertise-client-urls=http://third.internal:2379
    volumes:
      - { type: volume, source: data3, target: /etcd-data }

  # It fails unless etcd has a leader, and takes so long that a worker would notice if it started too early.
  prepare:
    image: ./image.tar
    depends_on:
      etcd1: { condition: service_healthy }
    command: [sh, -ec, "wget -qO- http://etcd1:2379/health; sleep 0.3; echo prepared >/shared/state; echo signed >/out/key"]
    volumes: ["shared:/shared", "./keys:/out"]

  worker:
    image: ./image.tar
    hostname: builder
    scale: 2
    restart: on-failure
    depends_on:
      prepare: { condition: service_completed_successfully }
    healthcheck:
      test: test -e /scratch/ready
    command:
      - sh
      - -c
      - |
        echo "$$(hostname), $$(cat /shared/state), $$(cat /keys/key), $$TOKEN, $$(cat /greeting), $$# arguments, scratch: [$$(ls /scratch)]"
        cat /etc/hosts
        touch /scratch/file
        if mkdir /started; then exit 3; fi
        touch /scratch/ready
        exec sleep 1000
      - sh
      - ""
      - ${UNSET}
    environment:
      TOKEN: ${MY_TOKEN}
    tmpfs: /scratch
    configs: [greeting]
    volumes: ["shared:/shared", "./keys:/keys:ro"]

configs:
  greeting:
    content: ${GREETING:-hello} {{ world }}

volumes:
  data2:
  data3:
  shared:
