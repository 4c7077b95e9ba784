# The scheduler's image. `make image` builds it with docker, podman or buildah.
# PACKAGES has Python, pip and a shell. BASE has none of them, and gets the Python of PACKAGES.
# Any BASE with the glibc, libstdc++ and OpenSSL of the same Debian release will do. To renew a digest:
#   docker buildx imagetools inspect NAME:TAG --format '{{.Manifest.Digest}}'
ARG PACKAGES=python:3.14-slim-trixie@sha256:9aaa474097d094040649f2162a627c0049b408f52138d980916788d80f04802f
ARG BASE=gcr.io/distroless/cc-debian13:nonroot@sha256:e792ab3d241a468a4fd7519ddbbebe66b49b5f365771716ea688ad40b6c6f1c2

FROM ${PACKAGES} AS interpreter
COPY hack/release/collect_python.py /
RUN python3 /collect_python.py /python

FROM ${PACKAGES} AS packages
COPY requirements.lock /
# Tests, headers, static libraries, type stubs and sources of extension modules are of no use at run time.
RUN python3 -m pip install --quiet --no-cache-dir --disable-pip-version-check --root-user-action=ignore --no-compile \
      --require-hashes --only-binary=:all: --target=/packages --requirement=/requirements.lock \
 && rm -r /packages/bin /packages/cel_expr_python/ext/ext_encoders.* \
      /packages/cel_expr_python/ext/ext_proto.* /packages/zstandard/_cffi.* \
 && find /packages \( -type d -name tests -o -type f -regex '.*\.\(a\|c\|h\|pxd\|pyi\|pyx\)' \) -prune -exec rm -r {} + \
 && chmod -R a+rX /packages

# COPY keeps the modes of the checkout. After a clone with umask 027, the image's user could not read the files.
FROM ${PACKAGES} AS source
COPY hack/release/commands /files/opt/berth/bin
COPY src/berth /files/opt/berth/source/berth
# Many manifests start kube-scheduler by this path.
COPY hack/release/commands/berth /files/usr/local/bin/kube-scheduler
RUN chmod -R u=rwX,go=rX /files

FROM ${BASE} AS scheduler
COPY --from=interpreter /python /
COPY --from=packages /packages /opt/berth/packages
COPY --from=source /files /
# scheduler-plugins' chart and OpenShift's secondary scheduler operator start this path. It is not in /files,
# because a folder /files/bin would conflict with a base in which /bin is a link to /usr/bin.
COPY --from=source /files/usr/local/bin/kube-scheduler /bin/kube-scheduler
ENV PATH=/opt/berth/bin:/usr/local/bin:/usr/bin:/bin \
    PYTHONPATH=/opt/berth/source:/opt/berth/packages \
    PYTHONPYCACHEPREFIX=/opt/berth/bytecode \
    PYTHONUNBUFFERED=1

# Schedules pods in a sandbox cluster. A broken image fails here, and Python leaves the bytecode of all that was imported.
FROM scheduler AS checked
USER 0
COPY hack/release/check_image.py /
RUN ["/usr/bin/python3", "/check_image.py"]
USER 65532:65532
RUN ["/usr/local/bin/kube-scheduler", "--version"]
RUN ["/bin/kube-scheduler", "--version"]

FROM scheduler
COPY --from=checked /opt/berth/bytecode /opt/berth/bytecode
ENV PYTHONDONTWRITEBYTECODE=1
ARG VERSION=unknown
LABEL org.opencontainers.image.title="Berth" \
      org.opencontainers.image.description="A drop-in replacement for kube-scheduler" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"
# Not root, so that runAsNonRoot works without a user in the manifest. Only kubeadm's static pod needs runAsUser: 0,
# to read scheduler.conf.
USER 65532:65532
EXPOSE 10259
ENTRYPOINT ["berth"]
