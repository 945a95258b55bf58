module reproduce

go 1.24

require github.com/lni/dragonboat/v3 v3.3.8
