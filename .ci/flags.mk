# The flags of the compiler. They are part of the key of the build cache, so every command gets the
# same ones, through GOFLAGS.

# Generated clients of clouds and of Kubernetes are a third of the source code, and their speed does
# not matter. Without inlining they compile a third faster.
NO_INLINING = \
  github.com/Azure/azure-sdk-for-go/sdk/resourcemanager github.com/aws/aws-sdk-go-v2/service \
  google.golang.org/api github.com/digitalocean github.com/envoyproxy github.com/gophercloud \
  github.com/hetznercloud github.com/ionos-cloud github.com/linode github.com/scaleway \
  github.com/tencentcloud github.com/go-git \
  github.com/prometheus-operator/prometheus-operator/pkg/client \
  $(addprefix k8s.io/client-go/,applyconfigurations informers kubernetes listers)

# -trimpath keeps this machine's paths out of the binary, and lets checkouts share the cache.
# Debug information costs a fifth of the time, and the linker would drop it anyway.
BUILD_FLAGS = -trimpath -gcflags=all=-dwarf=false $(NO_INLINING:%='-gcflags=%/...=-dwarf=false -l')

# With few cores, one compiler for each core needs less time than compilers with several threads.
FEW_CORES := $(filter 1 2 3 4,$(shell nproc 2>/dev/null))

# Compilers and linters are faster when they collect garbage less often. Tests must not inherit that.
TOOL_FLAGS = '-toolexec=env GOGC=800 GOMEMLIMIT=3GiB$(if $(FEW_CORES), GOMAXPROCS=1)' $(FEW_CORES:%=-p=%)
LINTER_ENV = GOGC=400 GOMEMLIMIT=5GiB

USER_FLAGS := $(shell $(GO) env GOFLAGS)
export GOFLAGS := $(strip $(USER_FLAGS) $(if $(findstring -dwarf=false,$(USER_FLAGS)),,$(BUILD_FLAGS) $(TOOL_FLAGS)))
export CGO_ENABLED ?= 0

# BUILD is go build with a report of its progress.
BUILD = '$(CURDIR)/.ci/build'
