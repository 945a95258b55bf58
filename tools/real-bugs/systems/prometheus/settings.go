// The settings of ../prometheus.toml, which arrive as environment variables.

package main

import (
	"log"
	"math/rand/v2"
	"os"
	"strconv"
)

func setting(name string) string {
	value, exists := os.LookupEnv(name)
	if !exists {
		log.Fatal("missing environment variable ", name)
	}
	return value
}

func integerSetting(name string) int64 {
	value, err := strconv.ParseInt(setting(name), 10, 64)
	exitOn(err)
	return value
}

func isOn(name string) bool {
	return setting(name) == "true"
}

// varyingSetting turns the value `varying` into one of the choices, as if an operator changed it now and then.
func varyingSetting(name string, choices ...string) string {
	if value := setting(name); value != "varying" {
		return value
	}
	return choices[rand.N(len(choices))]
}
