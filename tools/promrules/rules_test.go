package promrules

import (
	"encoding/json"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
)

const dir = "../../deploy/monitoring/"

// Prometheus accepts the alert rules unchanged.
func TestAlerts(t *testing.T) {
	for _, file := range []string{"alerts.yaml", "node-alerts.yaml"} {
		t.Run(file, func(t *testing.T) { checkAlerts(t, file) })
	}
}

func checkAlerts(t *testing.T, file string) {
	groups, errs := rulefmt.ParseFile(dir+file, false, model.UTF8Validation,
		parser.NewParser(parser.Options{}), slog.Default())
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	rules := 0
	for _, g := range groups.Groups {
		rules += len(g.Rules)
	}
	if rules == 0 {
		t.Error("there are no rules")
	}
}

// Every expression in the dashboard is valid PromQL.
func TestDashboard(t *testing.T) {
	for _, file := range []string{"dashboard.json", "node-dashboard.json"} {
		t.Run(file, func(t *testing.T) { checkDashboard(t, file) })
	}
}

func checkDashboard(t *testing.T, file string) {
	b, err := os.ReadFile(dir + file)
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(b, &dashboard); err != nil {
		t.Fatal(err)
	}
	if len(dashboard.Panels) == 0 {
		t.Error("there are no panels")
	}
	for _, p := range dashboard.Panels {
		if len(p.Targets) == 0 {
			t.Errorf("%s asks nothing", p.Title)
		}
		for _, target := range p.Targets {
			expr := strings.ReplaceAll(target.Expr, "$__rate_interval", "1m") // Grafana fills it in
			if _, err := parser.NewParser(parser.Options{}).ParseExpr(expr); err != nil {
				t.Errorf("%s: %s: %v", p.Title, target.Expr, err)
			}
		}
	}
}
