# Three nodes on one machine, for clients on the ports 8080 to 8082. "Containers" in docs/operate.md has the steps.
name: roost

x-node: &node
  image: roost
  pull_policy: never
  restart: always
  secrets: [roost]
  # Requests in flight, then the hand-over of jobs and shards.
  stop_grace_period: 30s

x-cluster: &cluster
  ROOST_PEERS: a:7400,b:7400,c:7400
  # The ports are open to this machine only, whose clients arrive from an address of the container network.
  ROOST_SAFETY: '{plain_networks = "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16"}'

services:
  a:
    <<: *node
    environment: { <<: *cluster, ROOST_NAME: a }
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["a:/var/lib/roost"]
  b:
    <<: *node
    environment: { <<: *cluster, ROOST_NAME: b }
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["b:/var/lib/roost"]
  c:
    <<: *node
    environment: { <<: *cluster, ROOST_NAME: c }
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["c:/var/lib/roost"]

secrets:
  roost:
    file: /etc/roost/secret

volumes:
  a:
  b:
  c:
