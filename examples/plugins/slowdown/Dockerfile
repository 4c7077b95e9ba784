ARG PACKAGES=python:3.14-slim-trixie
ARG BERTH=berth:0.11.0

# Berth's image has no pip. The model is trained here, because its file suits only the version that has written it.
FROM ${PACKAGES} AS plugin
COPY requirements.txt slowdown.py _train.py /plugin/
RUN python3 -m pip install --quiet --only-binary=:all: --target /plugin --requirement /plugin/requirements.txt \
 && cd /plugin && python3 _train.py && chmod -R a+rX /plugin

FROM ${BERTH}
COPY --from=plugin /plugin /opt/plugins
ENV PYTHONPATH=$PYTHONPATH:/opt/plugins
