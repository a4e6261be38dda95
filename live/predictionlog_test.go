//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// A node logs a million open rows of 20 inputs, and scores their outcomes, within its memory limit.
func TestAMillionLoggedPredictions(t *testing.T) {
	tier.Scale.Require(t)
	dir := t.TempDir()
	env := []string{"HOME=" + dir, "USER=ada"}
	save := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	do := func(line string) string {
		start := time.Now()
		out, said, code := run(dir, env, "", "/bin/sh", "-c", choir+" "+line)
		if code != 0 {
			t.Fatalf("%s: %s", line, said)
		}
		t.Logf("%s: %.1f s", line, time.Since(start).Seconds())
		return out
	}
	save("first.csv", wideOrders(0, 5000))
	save("new.csv", wideOrders(5000, 1_005_000))
	save("schema.yaml", do("data schema --draft first.csv --label y --key order --owner customer"))
	save("shops.yaml", "shops: [{name: north, file: first.csv}]")
	save("job.yaml",
		"{name: y, schema: schema.yaml, architecture: {name: trees}, privacy: {updates: plain}}")
	up := spawn(t, "up", dir, env, choir, "up")
	do("predict y first.csv --wait 2m")
	up.stop(t)

	save("nodes/north.yaml", read(t, filepath.Join(dir, "nodes/north.yaml"))+"memory: 128MiB\n")
	node := spawn(t, "node", dir, env, choir, "node", "run", "--config", "nodes/north.yaml")
	checkMemory := func() {
		peak := node.status(t, "VmHWM:")
		t.Logf("peak resident memory: %d MiB", peak>>20)
		if peak > 128<<20 {
			t.Fail()
		}
	}
	do("predict y new.csv --shared --no-log > /dev/null")
	do("predict y new.csv --shared > /dev/null")
	checkMemory()
	do("data import new.csv")
	eventually(t, tier.Timeout, "the outcomes are scored", func() error {
		if out := do("node status"); !regexp.MustCompile(`on 1\d{5} served predictions`).MatchString(out) {
			return errors.New(out)
		}
		return nil
	})
	checkMemory()
}

func wideOrders(from, to int) string {
	b, rng := []byte("order,customer,y"), rand.New(rand.NewPCG(uint64(from), 1))
	for k := range 20 {
		b = fmt.Appendf(b, ",amount_%c", 'a'+k)
	}
	for i := from; i < to; i++ {
		y := rng.IntN(2)
		b = fmt.Appendf(b, "\no%d,c%d,%d", i, rng.IntN(50_000), y)
		for range 20 {
			b = fmt.Appendf(b, ",%d.%d", rng.IntN(90)+y, rng.IntN(10))
		}
	}
	return string(b) + "\n"
}
