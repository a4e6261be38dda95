package replay

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/job/tablespec"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

// Two brands arrive on day 1 and decide the label. Each node sells only one of them. A deployed job
// learns both in its next run if the column is shareable, and never otherwise.
func TestAReplayLearnsNewValuesAsADeployedJobDoes(t *testing.T) {
	tier.Long.Require(t)
	rows := "day,shop,customer,brand,y\n"
	for i := range 3 * 240 {
		day := i / 240
		shop := i % 2
		brand := []string{"alba", "corro"}[i/2%2]
		late := brand == "alba"
		if day > 0 {
			brand = []string{"good", "bad"}[shop]
			late = brand == "bad"
		}
		rows += fmt.Sprintf("%d,s%d,c%d,%s,%t\n", day, shop, i, brand, late)
	}
	for _, shareable := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			schema, job := readJob(t, fmt.Sprintf(`{name: s, unit: row, label: y, grow: true,
				ignore: [day, shop], columns: [{name: customer, kind: id, hashed: true, owner: true},
				{name: brand, kind: category, categories: [alba, corro], shareable: %t},
				{name: y, kind: boolean, required: true}]}`, shareable),
				"rounds: 4\npersonalise: false\narchitecture: {name: logistic}\n"+
					"local: {epochs: 10, learning_rate: 0.1}")
			job.TableSettings = tablespec.Of(schema).Encode()
			f, err := Read(Source{File: strings.NewReader(rows), Schema: schema, Time: "day", From: "1",
				NodesBy: "shop"})
			must(t, err)
			r, err := Run(testseed.Context(t), f, Config{Job: job})
			must(t, err)
			last := r.Periods[1]
			if learnt := last.Served["log_loss"] < .4; learnt != shareable || last.First["log_loss"] < .6 {
				t.Errorf("shareable %t: day 2 has %v, and %v with the first model; %s", shareable,
					last.Served, last.First, r.Periods[0].Reason)
			}
		})
	}
}
