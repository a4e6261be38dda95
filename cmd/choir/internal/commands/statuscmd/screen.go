package statuscmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

// Limits on the number of models and alerts in the default output. It describes the headlines only
// if there are at most maxDescribed models.
const maxModels, maxDescribed, maxAlerts = 10, 5, 8

func printScreen(w io.Writer, o *choirv1.Overview, confirmed, all bool) error {
	models, alerts := o.Models, o.Concerns
	if !all {
		models, alerts = firstModels(o), alerts[:min(len(alerts), maxAlerts)]
	}
	var b strings.Builder
	if confirmed {
		fmt.Fprintf(&b, "%s has %s\n", o.Cluster, overview.DescribeFleet(o))
		if away := overview.DescribeAway(o); away != "" {
			fmt.Fprintf(&b, "away: %s\n", away)
		}
		b.WriteString("\n")
		if err := modelTable(models, o).Print(&b, "no models yet"); err != nil {
			return err
		}
		printMore(&b, len(o.Models)-len(models), "model")
		if all || len(models) <= maxDescribed {
			printQuality(&b, models, all)
		} else {
			b.WriteString("to see how the models were measured, add --all\n")
		}
	} else {
		fmt.Fprintf(&b, "%s has no leader\n", o.Cluster)
	}
	if len(alerts) == 0 {
		b.WriteString("\nNo alerts.\n")
	} else {
		fmt.Fprintf(&b, "\n%s:\n", format.Count(len(o.Concerns), "alert"))
	}
	for _, c := range alerts {
		fmt.Fprintf(&b, "%-9s %s\n%9s fix: %s\n", overview.Severity(c), c.Text, "", c.Cure)
	}
	printMore(&b, len(o.Concerns)-len(alerts), "alert")
	blind := slices.Clone(o.BlindSpots)
	for _, m := range models {
		line := "live metrics of " + m.Model + ": " + m.Blind
		if all && m.Release > 0 && m.Live != nil && m.Blind != "" && !slices.Contains(blind, line) {
			blind = append(blind, line)
		}
	}
	if len(blind) > 0 {
		fmt.Fprintf(&b, "\nNot monitored:\n  %s\n", strings.Join(blind, "\n  "))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// printQuality describes each model's headline, or all of its results. Warnings are omitted,
// because they are among the alerts.
func printQuality(w io.Writer, models []*choirv1.ModelOverview, all bool) {
	gap := "\n"
	for _, m := range models {
		if m.Release == 0 {
			continue
		}
		s := metricfmt.StandingOfModel(m)
		lines := []string{s.Headline.String()}
		if all {
			lines = s.Details()
		}
		for _, line := range lines {
			fmt.Fprintf(w, "%s%s: %s\n", gap, m.Model, line)
			gap = ""
		}
		if log := scorecard.LogOfFigures(m.LiveBaselines); all && log != nil {
			fmt.Fprintf(w, "%s: live baselines: %s (%s)\n", m.Model, metricfmt.List(m.LiveBaselines),
				format.Count(m.LiveRows, log.Unit))
		}
	}
}

func printMore(w io.Writer, n int, noun string) {
	if n > 0 {
		fmt.Fprintf(w, "and %s; add --all\n", format.Count(n, "more "+noun))
	}
}

// firstModels returns at most maxModels models. If there are more, models with alerts come first.
func firstModels(o *choirv1.Overview) []*choirv1.ModelOverview {
	if len(o.Models) <= maxModels {
		return o.Models
	}
	rank := func(m *choirv1.ModelOverview) int {
		at := slices.IndexFunc(o.Concerns, func(c *choirv1.Concern) bool {
			return c.Model == m.Model || slices.Contains(c.Jobs, m.Job)
		})
		if at < 0 {
			return len(o.Concerns)
		}
		return at
	}
	return slices.SortedStableFunc(slices.Values(o.Models),
		func(a, b *choirv1.ModelOverview) int { return rank(a) - rank(b) })[:maxModels]
}

func modelTable(models []*choirv1.ModelOverview, o *choirv1.Overview) *cli.Table {
	nowMs := o.TimeMs
	tab := cli.NewTable("MODEL", "RELEASE", "AGE", "LAST RUN", "NEXT RUN", "QUALITY", "BASELINE",
		"SOURCE", "SERVED BY")
	for _, m := range models {
		release, age, served := "", "", ""
		if m.Release > 0 {
			release, served = fmt.Sprint(m.Release), fmt.Sprintf("%d of %d", m.Serving, m.Due)
		}
		if m.Due == 0 && o.Devices > 0 {
			served = "" // the coordinators do not track the releases of devices
		}
		if m.Canary {
			release += " (canary)"
		}
		if m.ReleasedMs > 0 {
			age = overview.FormatDuration(time.Duration(nowMs-m.ReleasedMs) * time.Millisecond)
		}
		quality, baseline, source := metricfmt.StandingOfModel(m).Headline.Cells()
		tab.Add(m.Model, release, age, overview.RelativeTime(m.LastRunMs, nowMs),
			overview.NextRun(m, nowMs), quality, baseline, source, served)
	}
	return tab
}
