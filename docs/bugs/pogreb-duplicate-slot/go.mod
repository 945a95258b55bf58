module reproduce

go 1.24

require github.com/akrylysov/pogreb v0.10.2
