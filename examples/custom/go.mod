module example.org/custom

go 1.27.0

// A workspace sees every module in divvy's graph, and this unused one repeats the packages of
// containerd/api. A module that requires divvy does not need this line.
exclude github.com/containerd/containerd v1.7.18
