scope: pg
name: node{id}
zookeeper:
  hosts: "{zk}"
restapi:
  listen: 127.0.0.1:{port:api}
  connect_address: "{advertise:api}"
watchdog:
  mode: "off"
bootstrap:
  dcs:
    synchronous_mode: false
    ttl: 20 # Patroni's minimum; it is also the ZooKeeper session timeout
    loop_wait: 1
    retry_timeout: 3
    postgresql:
      use_pg_rewind: true
      parameters: {shared_buffers: 16MB, wal_log_hints: "on"}
  initdb: [no-sync]
  post_init: psql -c "create table writes (value text)"
postgresql:
  listen: 127.0.0.1:{port:pg}
  connect_address: "{advertise:pg}"
  data_dir: "{dir}/data"
  pgpass: "{dir}/pgpass"
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  basebackup: [{checkpoint: fast}, no-sync]
  parameters: {unix_socket_directories: ""}
  pg_hba: [host all all 127.0.0.0/8 trust, host replication all 127.0.0.0/8 trust]
