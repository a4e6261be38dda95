package node

import (
	"fmt"
	"testing"

	"choir.example/node/internal/nodetest"
)

func TestConfigOfServersAndHours(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*Config)
		say    string
	}{
		"open without TLS": {func(c *Config) { c.HTTP = "0.0.0.0:8080" },
			"expected a loopback address such as 127.0.0.1:8080, or a certificate and a key for TLS"},
		"every address": {func(c *Config) { c.HTTP = ":8080" }, "expected a loopback address"},
		"certificate alone": {func(c *Config) { c.HTTP, c.Certificate = "0.0.0.0:8080", "x" },
			"Certificate is set without a key"},
		"key alone": {func(c *Config) { c.HTTP, c.Key = "0.0.0.0:8080", "x" },
			"Key is set without a certificate"},
		"health beyond loopback": {func(c *Config) { c.Health = "0.0.0.0:9102" },
			"Health is 0.0.0.0:9102; expected a loopback address"},
		"little memory": {func(c *Config) { c.Memory = "16MiB" },
			`Memory is "16MiB"; expected at least 48MiB`},
		"negative rows":     {func(c *Config) { c.RoundRows = -1 }, "RoundRows is -1; expected 1 to"},
		"health no address": {func(c *Config) { c.Health = "9102" }, "Health is 9102; expected"},
		"upper case": {func(c *Config) { c.Name = "Node" },
			`Name is "Node"; expected at most 63 characters from a-z`},
	} {
		cfg := configIn(t.TempDir())
		c.change(&cfg)
		if err := cfg.Validate(); err == nil {
			t.Errorf("%s: no error", name)
		} else {
			nodetest.WantError(t, err, c.say)
		}
	}
	for _, bad := range []string{"22", "22-", "-6", "22-22", "24-6", "22-25", "a-b", "22-6h", "22 - 6",
		"22-6-7", "+1-6", "22.5-6"} {
		cfg := configIn(t.TempDir())
		cfg.Hours = bad
		nodetest.WantError(t, cfg.Validate(),
			fmt.Sprintf("Hours is %q; expected two different hours of the day", bad))
	}
}
