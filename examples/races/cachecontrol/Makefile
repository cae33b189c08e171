# The two installs differ only in the release of CacheControl.
INSTALL = python3 -m pip install --quiet --disable-pip-version-check --no-deps --target $@
DEPENDENCIES = certifi==2026.10.19.post1 charset_normalizer==3.5.3 filelock==3.16.1 idna==3.22 \
    msgpack==1.2.4 requests==2.34.2 urllib3==2.8.1

.PHONY: all
all: buggy fixed

buggy:
	$(INSTALL) cachecontrol==0.14.1 $(DEPENDENCIES)

fixed:
	$(INSTALL) cachecontrol==0.14.2 $(DEPENDENCIES)
