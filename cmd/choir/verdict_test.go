package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"choir.example/internal/testutil/tier"
)

// verdictCase describes the exports of three shops, and what every command must conclude.
type verdictCase struct {
	name, columns string
	// row returns the fields of a shop's k-th row of a day.
	row     func(rng *rand.Rand, shop, day, k int) string
	verdict string
	// baseline is the expected metric of the strongest baseline.
	baseline float64
}

const verdictDays, verdictFirstDays, verdictRowsPerDay = 168, 84, 10

func verdictCases() []verdictCase {
	var levels [3][verdictRowsPerDay][7]float64
	return []verdictCase{
		{"means", "weight,y", func(rng *rand.Rand, shop, _, _ int) string {
			return fmt.Sprintf("%.2f,%.1f", 30*rng.Float64(), float64(20+20*shop)+4*rng.NormFloat64())
		}, "not_better", 4},
		{"rates", "weight,y", func(rng *rand.Rand, shop, _, _ int) string {
			return fmt.Sprintf("%.2f,%v", 30*rng.Float64(), rng.Float64() < .2+.3*float64(shop))
		}, "not_better", .5},
		// Each weekday is a random walk, so nothing can beat last week's value.
		{"weekly", "item,y", func(rng *rand.Rand, shop, day, k int) string {
			level := &levels[shop][k][day%7]
			if day < 7 {
				*level = 80 + 150*rng.Float64()
			}
			*level += 4 * rng.NormFloat64()
			return fmt.Sprintf("item-%d,%.1f", k, *level)
		}, "not_better", 4},
		// The baseline's variance is 30²/12 + 4².
		{"signal", "weight,y", func(rng *rand.Rand, shop, _, _ int) string {
			weight := 30 * rng.Float64()
			return fmt.Sprintf("%.2f,%.1f", weight, float64(20+20*shop)+weight+4*rng.NormFloat64())
		}, "better", 9.54},
	}
}

// files returns the first days of all shops, and the later days of north.
func (c verdictCase) files() (first, later []byte) {
	header := "shop,date," + c.columns + "\n"
	first, later = []byte(header), []byte(header)
	rng := rand.New(rand.NewPCG(1, 2))
	for day := range verdictDays {
		date := time.Date(2026, time.March, 2+day, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
		for shop, name := range []string{"north", "south", "west"} {
			for k := range verdictRowsPerDay {
				line := fmt.Sprintf("%s,%s,%s\n", name, date, c.row(rng, shop, day, k))
				if day < verdictFirstDays {
					first = append(first, line...)
				} else if name == "north" {
					later = append(later, line...)
				}
			}
		}
	}
	return first, later
}

func TestEveryCommandGivesTheSameVerdict(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, c := range verdictCases() {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			first, later := c.files()
			testscript.Run(t, testscript.Params{
				Files:               []string{filepath.Join("testdata", "verdict.txtar")},
				RequireExplicitExec: true,
				Setup: func(env *testscript.Env) error {
					env.Vars = append(env.Vars, "HOME="+env.WorkDir, "USER=ada", "GOGC=400", "VERDICT="+c.verdict)
					if err := os.WriteFile(filepath.Join(env.WorkDir, "later.csv"), later, 0o600); err != nil {
						return err
					}
					return os.WriteFile(filepath.Join(env.WorkDir, "first.csv"), first, 0o600)
				},
				Cmds: map[string]func(*testscript.TestScript, bool, []string){
					"until": until, "baseline": c.checkBaseline},
			})
		})
	}
}

// baseline REGEXP checks that the number after REGEXP in stdout is within 15 % of the expected one.
func (c verdictCase) checkBaseline(ts *testscript.TestScript, _ bool, args []string) {
	found := regexp.MustCompile(args[0] + `([\d.]+)`).FindStringSubmatch(ts.ReadFile("stdout"))
	if found == nil {
		ts.Fatalf("no match for %s", args[0])
	}
	got, err := strconv.ParseFloat(found[len(found)-1], 64)
	if err != nil || math.Abs(got/c.baseline-1) > .15 {
		ts.Fatalf("the baseline is %v, want about %v", got, c.baseline)
	}
}
