# The flags of the compiler. They are part of the key of the build cache, so every command gets the
# same ones, through GOFLAGS.

# Generated clients of clouds and of Kubernetes are a third of the source code, and their speed does
# not matter. Without inlining they compile a third faster. The go command parses each pattern again
# for every dependency of every test, so only the largest clients gain more than their pattern costs.
NO_INLINING = github.com/Azure/azure-sdk-for-go/sdk/resourcemanager github.com/aws/aws-sdk-go-v2/service \
  k8s.io/client-go/informers

# -trimpath keeps this machine's paths out of the binary, and lets checkouts share the cache.
# Debug information costs a fifth of the time, and the linker would drop it anyway.
BUILD_FLAGS = -trimpath -gcflags=all=-dwarf=false $(NO_INLINING:%='-gcflags=%/...=-dwarf=false -l')

MACHINE   := $(shell ./.ci/jobs)
CORES     := $(word 1,$(MACHINE))
JOBS      := $(word 2,$(MACHINE))
JOB_MIB   := $(word 3,$(MACHINE))
COMPILERS := $(shell echo $$(($(CORES) < $(JOBS) ? $(CORES) : $(JOBS))))

# With few cores, one compiler for each core needs less time than compilers with several threads.
ONE_THREAD := $(filter 1/1 2/2 3/3 4/4,$(COMPILERS)/$(CORES))

# Compilers and linters are faster when they collect garbage less often. Tests must not inherit that.
TOOL_FLAGS = '-toolexec=env GOGC=800 GOMEMLIMIT=$(JOB_MIB)MiB$(if $(ONE_THREAD), GOMAXPROCS=1)' -p=$(COMPILERS)
LINTER_ENV = GOGC=400 GOMEMLIMIT=5GiB

USER_FLAGS := $(shell $(GO) env GOFLAGS)
export GOFLAGS := $(strip $(USER_FLAGS) $(if $(findstring -dwarf=false,$(USER_FLAGS)),,$(BUILD_FLAGS) $(TOOL_FLAGS)))
export CGO_ENABLED ?= 0

# BUILD is go build with a report of its progress.
BUILD = '$(CURDIR)/.ci/build'
