// ./reproduce selects version 0.317.1, which needs a newer toolchain than the linter has.
module reproduce

go 1.26.0

require github.com/prometheus/prometheus v0.314.0
