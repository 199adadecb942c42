ARG BASE
FROM ${BASE}
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
      openjdk-17-jre-headless libzookeeper-java liblog4j1.2-java libslf4j-java \
 && rm -rf /var/lib/apt/lists/* \
 && groupadd --system --gid 1000 zookeeper \
 && useradd --system --uid 1000 --gid 1000 --home-dir /data zookeeper \
 && mkdir -p /conf /data /datalog /logs \
 && chown zookeeper:zookeeper /conf /data /datalog /logs
ENV ZOO_CONF_DIR=/conf ZOO_DATA_DIR=/data ZOO_DATA_LOG_DIR=/datalog ZOO_LOG_DIR=/logs
COPY entrypoint /usr/local/bin/entrypoint
VOLUME ["/data", "/datalog", "/logs"]
EXPOSE 2181
ENTRYPOINT ["entrypoint"]
CMD ["zkServer.sh", "start-foreground"]
