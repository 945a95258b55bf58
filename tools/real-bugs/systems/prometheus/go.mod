// ../Makefile selects the version of Prometheus.
module server

go 1.26.0

// tools/lint uses this one, because the newest version needs another toolchain.
require github.com/prometheus/prometheus v0.314.0
