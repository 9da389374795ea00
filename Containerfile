# Fenceline and the Debian packages that it needs, for Fedora, RHEL, SLES, Ubuntu and other hosts.
# docs/how-to/container.md shows how to build and run it.
FROM debian:12

# The package list comes first, so that a change to the code does not repeat this layer.
COPY harness/fenceline/host/packages.txt /tmp/packages.txt
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $(grep -v '^#' /tmp/packages.txt) \
    && apt-get clean
# Without --privileged, Fenceline enters a user namespace, and needs these ids there to build a guest image.
RUN echo root:1:65536 | tee /etc/subuid >/etc/subgid

COPY . /tmp/fenceline
RUN python3 -m venv /opt/fenceline && /opt/fenceline/bin/pip install --no-cache-dir -c /tmp/fenceline/script/constraints.txt /tmp/fenceline

ENV PATH=/opt/fenceline/bin:$PATH
ENV LANG=C.UTF-8
# Failover times are compared only within one host, and each container has a new host name.
ENV FENCELINE_HOST=container
WORKDIR /project
CMD ["fenceline", "doctor"]
