//go:build linux

package live_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

const largePaymentsSchema = `name: payments
unit: row
label: fraud
labelDelay: 7d
columns:
  - {name: id, key: true}
  - {name: at, kind: time}
  - {name: hour, part: hour, of: at}
  - {name: customer, owner: true}
  - {name: amount, kind: numeric, max: 1000}
  - {name: fraud, kind: boolean}
`

// largePayments returns payments of 100,000 customers, two a minute. Every tenth customer is risky.
func largePayments(first, n int) string {
	rng := rand.New(rand.NewPCG(uint64(first), 0))
	var b strings.Builder
	b.WriteString("id,at,customer,amount,fraud\n")
	for i := first; i < first+n; i++ {
		customer, amount := rng.IntN(100_000), rng.IntN(1000)
		fmt.Fprintf(&b, "p%d,%d,c%d,%d,%t\n", i, 1_700_000_000+30*i, customer, amount,
			customer%10 == 0 && rng.IntN(1000) < amount)
	}
	return b.String()
}

// A node with a million rows of 100,000 customers stays within "memory: 128MiB" while it trains and
// serves models with history features. The test also logs the HTTP latency with and without them.
func TestMemoryOfHistory(t *testing.T) {
	tier.Scale.Require(t)
	const patience = 10 * time.Minute
	s := newSite(t)
	write(t, s.path("pass"), "a phrase for a trial\n")
	write(t, s.path("c.yaml"), s.move("name: c\ncluster: shop\ndir: c\naddress: 127.0.0.1:7001\n"))
	defer s.start("c", "coordinator", "--bootstrap", "--config", "c.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass").kill()
	write(t, s.path("n1.csv"), largePayments(0, 1_000_000))
	write(t, s.path("later.csv"), largePayments(1_000_000, 1000))
	write(t, s.path("raw.yaml"), largePaymentsSchema)
	write(t, s.path("history.yaml"), largePaymentsSchema+"history: {by: [customer], number: amount}\n")
	write(t, s.path("n1.yaml"),
		s.move("name: n1\ndir: n1\nhttp: 127.0.0.1:8081\nmemory: 128MiB\nrequire_token: false\n"))
	s.until(tier.Timeout, "", "token", "create", "--out", "n1.token")
	n := s.start("n1", "node", "--join-file", "n1.token", "--config", "n1.yaml")
	defer n.kill()
	g, began := watch(n.cmd.Process.Pid), time.Now()
	defer g.stop()
	stage := func(name string) {
		peak := g.peak()
		t.Logf("%s: %.0f MiB, %.2f s", name, float64(peak)/(1<<20), time.Since(began).Seconds())
		if peak > 128<<20 {
			t.Error("want at most 128 MiB")
		}
		began = time.Now()
	}
	s.until(tier.Timeout, "is running", "node", "status", "--config", "n1.yaml")
	s.choir("data", "import", "--config", "n1.yaml", "--schema", "history.yaml", "n1.csv")
	stage("import")
	var models []string
	for _, family := range [][2]string{{"network", "rounds: 2"},
		{"trees", "rounds: 12\narchitecture: {name: trees}"}} {
		for _, schema := range []string{"raw", "history"} {
			name := family[0] + "-" + schema
			write(t, s.path("job.yaml"), fmt.Sprintf("name: %s\nschema: %s.yaml\nminimum_cohort: "+
				"1\n%s\nprivacy: {updates: plain}\n",
				name, schema, family[1]))
			s.choir("job", "submit", "job.yaml")
			if p := s.start("watch", "job", "watch", name); p.wait(t, patience) != 0 {
				t.Fatal(p.log)
			}
			s.serves("n1", name, 1)
			models = append(models, name)
			stage(name)
		}
	}
	s.choir("data", "import", "--config", "n1.yaml", "later.csv")
	logLatencies(t, s.move("http://127.0.0.1:8081"), models)
	stage("predictions")
}

// logLatencies sends single-row requests for random customers to the models in turn.
func logLatencies(t *testing.T, url string, models []string) {
	const requests = 20_000
	rng, took := rand.New(rand.NewPCG(1, 1)), map[string][]time.Duration{}
	for i := range requests * len(models) {
		body := fmt.Sprintf(`{"inputs":[{"name":"at","shape":[1],"datatype":"BYTES","data":["1730030000"]},`+
			`{"name":"customer","shape":[1],"datatype":"BYTES","data":["c%d"]},`+
			`{"name":"amount","shape":[1],"datatype":"FP64","data":[500]}]}`, rng.IntN(100_000))
		model, began := models[i%len(models)], time.Now()
		reply, err := http.Post(url+"/v2/models/"+model+"/infer", "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(reply.Body)
		_ = reply.Body.Close()
		took[model] = append(took[model], time.Since(began))
		if reply.StatusCode != http.StatusOK || i < 100 && strings.Contains(string(text), "warnings") {
			t.Fatalf("%s: %s", model, text)
		}
	}
	for _, model := range models {
		slices.Sort(took[model])
		t.Logf("%s: median %v, p99 %v", model, took[model][requests/2], took[model][requests*99/100])
	}
}
