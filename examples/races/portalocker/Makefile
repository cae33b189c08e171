INSTALL = python3 -m pip install --quiet --disable-pip-version-check --no-deps --target $@

.PHONY: all
all: buggy fixed

buggy:
	$(INSTALL) portalocker==3.2.0

fixed:
	$(INSTALL) portalocker==4.0.0
