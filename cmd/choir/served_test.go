package main

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"choir.example/internal/testutil/tier"
)

// cancellations returns exports of orders whose price predicts a cancellation. A cancellation often
// adds a tag, and removes the fee and the promotion. Some zones are corrected, whatever the outcome.
func cancellations() (files map[string]string, outcomes []bool) {
	const header = "order_id,shop,price,zone,tag,fee,promotion,cancelled\n"
	files = map[string]string{"first.csv": header, "open.csv": header, "closed.csv": header}
	rng := rand.New(rand.NewPCG(1, 2))
	pick := func(all ...string) string { return all[rng.IntN(len(all))] }
	for i := range 4000 {
		shop, price, zone := pick("north", "south", "west"), 100*rng.Float64(), pick("a", "b", "c")
		tag, fee, promotion := pick("gift", "none"), pick("0", "2.5", "3.9", "6.5"), pick("none", "ship", "ten")
		line := func(outcome any) string {
			return fmt.Sprintf("A%d,%s,%.2f,%s,%s,%s,%s,%v\n", 70000+i, shop, price, zone, tag, fee, promotion, outcome)
		}
		cancelled, to := rng.Float64() < price/200, "first.csv"
		if i >= 3000 {
			shop, to, outcomes = "north", "closed.csv", append(outcomes, cancelled)
			files["open.csv"] += line("")
		}
		if rng.Float64() < .05 {
			zone = pick("a", "b", "c")
		}
		if cancelled {
			tag, fee, promotion = pick(tag, "return"), pick(fee, "0", "0"), pick(promotion, "none", "none")
		}
		files[to] += line(cancelled)
	}
	return files, outcomes
}

func TestLiveMetricIsThatOfTheScoredFile(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	files, outcomes := cancellations()
	// sameauc FILE compares the live AUC in stdout with that of a scored file.
	sameAUC := func(ts *testscript.TestScript, _ bool, args []string) {
		lines, err := csv.NewReader(strings.NewReader(ts.ReadFile(args[0]))).ReadAll()
		ts.Check(err)
		scores, want, live := map[bool][]float64{}, 0.0, 0.0
		for i, line := range lines[1:] {
			p, err := strconv.ParseFloat(line[slices.Index(lines[0], "probability")], 64)
			ts.Check(err)
			scores[outcomes[i]] = append(scores[outcomes[i]], p)
		}
		for _, yes := range scores[true] {
			for _, no := range scores[false] {
				want += float64(cmp.Compare(yes, no)+1) / float64(2*len(scores[true])*len(scores[false]))
			}
		}
		_, rest, _ := strings.Cut(ts.ReadFile("stdout"), "live AUC ")
		_, err = fmt.Sscanf(rest, "%f", &live)
		ts.Logf("live AUC %.3f; the scored file has %.3f", live, want)
		if err != nil || math.Abs(live-want) > .02 {
			ts.Fatalf("the AUCs differ")
		}
	}
	for name, vars := range map[string][]string{
		"plain":  {"CENTRAL=promotion.*after the prediction"},
		"orders": {"CENTRAL=promotion.*after the prediction", "FLAGS=--key none --group order_id"},
		"masked": {"CENTRAL=No alerts", "UPDATES=masked"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testscript.Run(t, testscript.Params{
				Files:               []string{filepath.Join("testdata", "served.txtar")},
				RequireExplicitExec: true,
				Setup: func(env *testscript.Env) (err error) {
					env.Vars = append(append(env.Vars, "HOME="+env.WorkDir, "USER=ada", "GOGC=400"), vars...)
					for name, text := range files {
						err = errors.Join(err, os.WriteFile(filepath.Join(env.WorkDir, name), []byte(text), 0o600))
					}
					return err
				},
				Cmds: map[string]func(*testscript.TestScript, bool, []string){"until": until, "sameauc": sameAUC},
			})
		})
	}
}
