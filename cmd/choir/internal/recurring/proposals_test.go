package recurring

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

func TestProposalsClearAlertsAndSurviveUpdates(t *testing.T) {
	tier.Long.Require(t)
	schema := strings.Replace(yearSchema("car, van"), "]}", "], shareable: true}", 1)
	tell(t, 2, schema, "", func(s *story) {
		update := func(schema string, flags ...string) string {
			file := writeJob(s.t, schema, linearJob+"student_rows: 1\nstudent_epochs: 1\nevery: 24h")
			return s.choir(seal.RoleOperator, append([]string{"job", "update", "j", file}, flags...)...)
		}
		update(schema)
		for range 5 {
			s.sell("car", 22)
			s.pass()
		}
		s.sell("bus", 60)
		settle()
		const wait = "wait for the next run"
		s.says(s.choir(seal.RoleOperator, "status", "-o", "json"), wait)
		status, err := s.Node("shop-1").Status()
		must(s.t, err)
		s.says(fmt.Sprint(status.Fit[0].Lines()), wait)
		// Start the run without skipping a night, which would make the nodes' proposals look outdated.
		s.choir(seal.RoleOperator, "job", "continue", "j")
		settle()
		s.says(s.choir(seal.RoleOperator, "status", "-o", "json"), "one value per day")
		for range 2 {
			s.pass()
			s.sell("bus", 60)
			s.sell("car", 22)
			settle()
		}
		s.wantAlerts()

		s.says(update(schema), "nothing was changed")
		fewer := strings.Replace(schema, "  - {name: km, kind: numeric, max: 100}\n", "", 1)
		out := update(fewer, "--narrow")
		if !strings.Contains(out, "km") || strings.Contains(out, "bus") {
			s.t.Errorf("removing a column: %s", out)
		}
		s.says(update(schema, "--narrow", "--reset", "vehicle"), "drops bus")
		s.says(update(schema), "already has this update")
	})
}
