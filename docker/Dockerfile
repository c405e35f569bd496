# An image for the place of rabbitmq:3.6-management: the same ports, volume, variables and commands.
#
#   docker build -f docker/Dockerfile -t leveret .
#
# docker/replay performs exactly these steps in a debootstrap root where there is no Docker; it knows the
# instructions used here and no others.

FROM debian:bookworm-slim AS build
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/micromamba
COPY packaging/install_toolchain /usr/local/sbin/install_toolchain
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && install_toolchain
COPY . /src
WORKDIR /src
RUN ./dev build leveret
RUN strip build/release/bin/leveret

FROM debian:bookworm-slim
# rabbitmqadmin is RabbitMQ's own, a script in Python, out of Debian's package.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates gosu python3 \
        libboost-json1.81.0 libboost-url1.81.0 libc-ares2 libcurl4 libfmt9 libldap-2.5-0 libpugixml1v5 libpcre2-8-0 libre2-9 librocksdb7.8 libspdlog1.10 libssl3 \
    && cd /tmp && apt-get download rabbitmq-server \
    && dpkg-deb --fsys-tarfile rabbitmq-server_*.deb | tar -x -C / ./usr/bin/rabbitmqadmin \
    && rm -rf /tmp/rabbitmq-server_*.deb /var/lib/apt/lists/*
RUN groupadd --system --gid 999 rabbitmq \
    && useradd --system --uid 999 --gid 999 --home-dir /var/lib/rabbitmq --shell /usr/sbin/nologin rabbitmq \
    && mkdir -p /var/lib/rabbitmq/mnesia /var/log/rabbitmq /etc/rabbitmq/conf.d /opt/rabbitmq /usr/lib/rabbitmq \
    && chown -R rabbitmq:rabbitmq /var/lib/rabbitmq /var/log/rabbitmq /etc/rabbitmq \
    && chmod 1777 /var/lib/rabbitmq /var/lib/rabbitmq/mnesia /var/log/rabbitmq
COPY --from=build /src/build/release/bin/leveret /usr/local/bin/leveret
COPY docker/entrypoint /usr/local/bin/docker-entrypoint.sh
COPY docker/image.conf /usr/local/share/leveret/image.conf
# Under RabbitMQ's names, and where its images and Debian's package have them.
RUN for name in rabbitmqctl rabbitmq-diagnostics rabbitmq-plugins rabbitmq-queues rabbitmq-server rabbitmq-streams rabbitmq-upgrade; do \
        ln -s leveret /usr/local/bin/$name && ln -s /usr/local/bin/leveret /usr/sbin/$name; done \
    && ln -s /usr/local/bin /opt/rabbitmq/sbin && ln -s /usr/local/bin /usr/lib/rabbitmq/bin \
    && ln -s /usr/local/bin/docker-entrypoint.sh /docker-entrypoint.sh
ENV LANG=C.UTF-8
VOLUME /var/lib/rabbitmq
EXPOSE 5671 5672 15672 15692
STOPSIGNAL SIGTERM
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["rabbitmq-server"]
