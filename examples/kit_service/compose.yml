# The test kit as a service. Start it with `docker compose up --detach --wait`, and run the tests with
# LEVERET_KIT_URL=leveret://local-tests@127.0.0.1:20000.
services:
  kit:
    image: ${LEVERET_IMAGE:?name the image that you have built from docker/Dockerfile}
    user: rabbitmq
    command: leveret kit --listen 0.0.0.0:20000 --token local-tests --ports 20001-20200
    # The URLs of the test brokers have the container's port numbers. Only this machine reaches them.
    ports:
      - 127.0.0.1:20000:20000
      - 127.0.0.1:20001-20200:20001-20200
    healthcheck:
      test: [CMD, bash, -c, ": </dev/tcp/127.0.0.1/20000"]
      interval: 2s
