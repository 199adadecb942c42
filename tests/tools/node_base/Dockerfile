# Stands in for the official `python` image as the base image of nodes on the `docker` backend.
ARG BASE
FROM ${BASE}
COPY python /usr/local
