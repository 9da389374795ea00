# Fenceline and the Debian packages that it needs, for workstations that do not run Debian.
# docs/how-to/container.md shows how to build and run it.
FROM debian:12

# The package list comes first, so that a change to the code does not repeat this layer.
COPY harness/fenceline/host/packages.txt /tmp/packages.txt
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ca-certificates $(grep -v '^#' /tmp/packages.txt) \
    && apt-get clean

COPY . /tmp/fenceline
RUN python3 -m venv /opt/fenceline && /opt/fenceline/bin/pip install --no-cache-dir -c /tmp/fenceline/script/constraints.txt /tmp/fenceline

ENV PATH=/opt/fenceline/bin:$PATH
ENV LANG=C.UTF-8
WORKDIR /project
CMD ["fenceline", "doctor"]
