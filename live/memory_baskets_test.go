//go:build linux

package live_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// largeLog returns orders of five lines each, one a minute from the given order on. They cover
// 50,000 items and 40,000 customers. A customer buys best sellers and the items of one shelf.
func largeLog(first, orders int) string {
	rng := rand.New(rand.NewPCG(uint64(first), 0))
	bestSellers := rand.NewZipf(rng, 1.1, 20, 49_999)
	var b strings.Builder
	b.WriteString("order_id,customer_id,ordered_at,sku\n")
	for order := first; order < first+orders; order++ {
		customer, at := rng.IntN(40_000), time.Unix(1_700_000_000+60*int64(order), 0).UTC()
		for line := range 5 {
			item := customer%2000*25 + rng.IntN(25)
			if line == 0 {
				item = int(bestSellers.Uint64())
			}
			fmt.Fprintf(&b, "o%d,c%d,%s,P%05d\n", order, customer, at.Format(time.DateTime), item)
		}
	}
	return b.String()
}

// A node with 50,000 items and a million purchases stays within "memory: 256MiB" while it trains a
// basket recommender, serves it, takes new rows, and trains a successor under masks.
func TestMemoryOfBaskets(t *testing.T) {
	tier.Scale.Require(t)
	const patience = 10 * time.Minute
	s := newSite(t)
	write(t, s.path("pass"), "a phrase for a trial\n")
	write(t, s.path("c.yaml"), s.move("name: c\ncluster: shop\ndir: c\naddress: 127.0.0.1:7001\n"))
	defer s.start("c", "coordinator", "--bootstrap", "--config", "c.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass").kill()
	write(t, s.path("n1.csv"), largeLog(0, 200_000))
	write(t, s.path("n2.csv"), largeLog(1, 1000))
	write(t, s.path("n3.csv"), largeLog(2, 1000))
	write(t, s.path("later.csv"), largeLog(200_000, 1000))
	write(t, s.path("schema.yaml"), s.choir("data", "schema", "--draft", "n1.csv",
		"--public-values", "sku"))
	var g *gauge
	for i, name := range []string{"n1", "n2", "n3"} {
		config := name + ".yaml"
		write(t, s.path(config), s.move(fmt.Sprintf(
			"name: %s\ndir: %[1]s\nhttp: 127.0.0.1:%d\nmemory: 256MiB\n", name, 8081+i)))
		s.until(tier.Timeout, "", "token", "create", "--out", name+".token")
		n := s.start(name, "node", "--join-file", name+".token", "--config", config)
		defer n.kill()
		if i == 0 {
			g = watch(n.cmd.Process.Pid)
			defer g.stop()
		}
		s.until(tier.Timeout, "is running", "node", "status", "--config", config)
		s.choir("data", "import", "--config", config, "--schema", "schema.yaml", name+".csv")
	}
	began := time.Now()
	stage := func(name string) {
		peak := g.peak()
		t.Logf("%s: %.0f MiB, %.1f s", name, float64(peak)/(1<<20), time.Since(began).Seconds())
		if peak > 256<<20 {
			t.Error("want at most 256 MiB")
		}
		began = time.Now()
	}
	stage("import")
	for i, settings := range []string{"privacy: {updates: plain}", "privacy: {updates: masked}"} {
		job := fmt.Sprint("job", i)
		write(t, s.path("job.yaml"), fmt.Sprintf(
			"name: %s\nmodel: next\nschema: schema.yaml\nminimum_cohort: 3\n%s\n", job, settings))
		s.choir("job", "submit", "job.yaml")
		if p := s.start("watch", "job", "watch", job); p.wait(t, patience) != 0 {
			t.Fatal(p.log)
		}
		s.serves("n1", "next", uint64(i+1))
		stage("training " + settings)
		s.until(patience, `"alone"`, "node", "status", "--config", "n1.yaml", "-o", "json")
		stage("local comparison")
		if i == 0 {
			s.choir("data", "import", "--config", "n1.yaml", "later.csv")
		}
		// This item is far too rare to be solved for.
		out := s.choir("predict", "next", "history=P40000", "-k", "3", "--config", "n1.yaml")
		if strings.Count(out, " P400") != 3 {
			t.Errorf("want three items of the same shelf:\n%s", out)
		}
		stage("prediction")
	}
}
