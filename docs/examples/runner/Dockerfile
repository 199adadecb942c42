# uv.lock must include pytest-kcontroller with its extras, as a wheel in _vendor: the build has no git, and sees
# nothing outside the project. Add your secrets to .dockerignore.
ARG BASE=python:3.15-slim
FROM ${BASE}
RUN python3 -m pip install --no-cache-dir uv
ENV UV_PROJECT_ENVIRONMENT=/opt/venv UV_PYTHON=python3 PATH=/opt/venv/bin:$PATH
WORKDIR /opt/project
COPY . .
RUN uv sync --locked --no-cache --compile-bytecode
ENV UV_NO_SYNC=1
