//go:build linux

package live_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"
)

// A shop's customers buy items in a fixed order. Three nodes learn this order by federated
// training, each on its own customers, and recommend the next item that a customer does not have
// yet.
func TestNextItem(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := newSite(t)
	write(t, s.path("purchases.yaml"), `name: purchases
unit: purchase
label: item
columns:
  - {name: customer, kind: id, hashed: true, owner: true, required: true}
  - {name: at, kind: time, required: true}
  - {name: history, kind: sequence, length: 8, max: 12, of: item, by: customer}
  - {name: item, kind: id, min: 1, max: 12, required: true}
`)
	write(t, s.path("job.yaml"), `name: next
schema: purchases.yaml
rounds: 6
recommend: both
privacy: {updates: plain}
compression: {sparse: true}
minimum_cohort: 3
duration: 20s
local: {epochs: 5, negatives: 4}
`)
	write(t, s.path("pass"), passphrase+"\n")
	s.start("c1", "coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass")
	s.ready("c1")
	s.choir("token", "create", "--uses", "3", "--out", "nodes.token")
	var http string
	for i := range 3 {
		name, port := fmt.Sprintf("shop-%d", i+1), freeport.Port(t)
		http = "http://127.0.0.1:" + port
		write(t, s.path(name+".yaml"),
			fmt.Sprintf("name: %[1]s\ndir: %[1]s\nhttp: 127.0.0.1:%s\nhealth: 127.0.0.1:%s\n",
				name, port, freeport.Port(t)))
		s.start(name, "node", "--join-file", "nodes.token", "--config", name+".yaml")
		s.ready(name)
		for _, part := range []string{"train", "validation"} {
			write(t, s.path(part+".csv"), purchases(part, 20*i))
			s.choir("data", "import", "--config", name+".yaml", "--schema", "purchases.yaml", "--part", part,
				part+".csv")
		}
	}
	eventually(t, tier.Timeout, "all nodes are there", func() error {
		if out := s.choir("cluster", "nodes"); strings.Count(out, "present") < 3 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	s.choir("job", "submit", "job.yaml")
	t.Log(s.choir("job", "watch", "next"))
	t.Log(s.choir("model", "show", "next"))
	eventually(t, tier.Timeout, "the node offers item 8", func() error {
		out, errs, _ := s.try("predict", "next", "history=5 6 7", "--url", http,
			"--token-file", "shop-3/predict.token")
		t.Log(out, errs)
		if !strings.Contains(out, " 8") {
			return fmt.Errorf("%s%s", out, errs)
		}
		return nil
	})
}

// purchases returns the purchases of 20 customers, each of whom starts with a different item.
func purchases(part string, from int) string {
	var b strings.Builder
	b.WriteString("customer,at,item\n")
	for c := range 20 {
		for k := range 6 {
			fmt.Fprintf(&b, "%s-%d,%d,%d\n", part, from+c, 1000*c+k, 1+(c+k)%12)
		}
	}
	return b.String()
}

// BenchmarkLatencyOfShop measures the latency at 500 requests a second, for a tabular model and for
// recommending ten of 3,659 items with the basket recommender and a sequence model. The node looks
// up the customer's history.
func BenchmarkLatencyOfShop(b *testing.B) {
	s, url, body := served(b)
	vegeta(b, url, body, 500, loadTime)().report(b, "table-p99-ms")

	p, err := samples.ReadPurchases()
	if err != nil {
		b.Fatal(err)
	}
	rows, _ := p.Rows(p.Schema(20), 9)
	var file strings.Builder
	if err := p.WriteCSV(&file, rows); err != nil {
		b.Fatal(err)
	}
	port := freeport.Port(b)
	write(b, s.path("purchases.csv"), file.String())
	write(b, s.path("purchases.json"), string(p.Schema(20).Encode()))
	write(b, s.path("shop1.yaml"),
		fmt.Sprintf("name: shop1\ndir: shop1\nhttp: 127.0.0.1:%s\nhealth: 127.0.0.1:%s\nrequire_token: false\n",
			port, freeport.Port(b)))
	s.enrol("shop1")
	s.choir("data", "import", "--config", "shop1.yaml", "--schema", "purchases.json", "purchases.csv")
	for _, job := range []struct{ name, settings string }{
		{"baskets", "recommend: baskets"},
		{"items", "recommend: both\nrounds: 2\nlocal: {batch: 256, negatives: 256}"},
	} {
		write(b, s.path("next.yaml"), fmt.Sprintf(
			"name: %s\nschema: purchases.json\nminimum_cohort: 1\n%s\n", job.name,
			plainUnlessSet(job.settings)))
		s.choir("job", "submit", "next.yaml")
		s.ended(job.name, tier.Timeout)
		s.serves("shop1", job.name, 1)
		url = "http://127.0.0.1:" + port + "/v2/models/" + job.name + "/infer"
		body = `{"inputs":[{"name":"customer","datatype":"INT64","shape":[1],"data":[1]}]}`
		vegeta(b, url, body, 500, loadTime)().report(b, job.name+"-p99-ms")
	}
}
