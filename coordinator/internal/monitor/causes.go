package monitor

import (
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

// addForJob records an alert about the job c.Job. Its text is `before`, the job's name, and c.Text.
// Jobs with the same problem share one alert.
func (a *assessor) addForJob(c *choirv1.Concern, fix advice.Text, before string, nodes ...string) {
	pattern := [2]string{before, c.Text}
	i := slices.IndexFunc(a.findings, func(f *finding) bool {
		return f.pattern == pattern && f.Kind == c.Kind && slices.Equal(f.nodes, nodes)
	})
	if i < 0 {
		c.Text = before + "job " + c.Job + c.Text
		a.add(c, fix, nodes...).pattern = pattern
		return
	}
	const likewise = "; do the same for the other jobs"
	f := a.findings[i]
	if own := f.Fix.String(); own != fix.String() && !strings.HasSuffix(own, likewise) {
		f.Fix = advice.New(f.Fix, likewise)
	}
	if before == "" {
		before = "each of the "
	}
	f.Jobs = append(f.Jobs, c.Job)
	f.Text = before + overview.Jobs(f.Jobs) + c.Text
}

// mergeSymptoms leaves one alert for nodes that stall jobs. It absorbs the alerts about other jobs
// that wait for the same nodes, and about these nodes being excluded or offline.
func (a *assessor) mergeSymptoms() {
	merged := map[*finding]bool{}
	for _, cause := range a.findings {
		for _, f := range a.findings {
			if f == cause || merged[cause] || merged[f] || !cause.explains(f) {
				continue
			}
			merged[f] = true
			cause.Text += "; " + f.Text
			cause.Jobs = sortedSet(append(cause.Jobs, f.Jobs...))
			cause.Critical = cause.Critical || f.Critical
			if f.Kind == overview.Stalled {
				cause.Kind = f.Kind
			}
			covered := f.Kind == overview.Stalled || f.Kind == overview.Silent && cause.ofSets
			if !covered && !strings.Contains(cause.Fix.String(), f.Fix.String()) {
				cause.Fix = advice.New(cause.Fix, ". For ", overview.Nodes(f.nodes), ", ", f.Fix)
			}
		}
	}
	a.findings = slices.DeleteFunc(a.findings, func(f *finding) bool { return merged[f] })
}

// explains reports whether another alert is a symptom of the cause that f reports.
func (f *finding) explains(other *finding) bool {
	if f.Kind != overview.Stalled && !f.ofSets || other.ofSets || len(other.nodes) == 0 ||
		countCommon(other.nodes, f.nodes) < len(other.nodes) {
		return false
	}
	switch other.Kind {
	case overview.Stalled, overview.Excluded:
		return f.ofSets || len(other.nodes) == len(f.nodes)
	}
	return other.Kind == overview.Silent
}

// countCommon returns the number of names that two sorted lists share.
func countCommon(x, y []string) (n int) {
	for _, name := range x {
		if _, found := slices.BinarySearch(y, name); found {
			n++
		}
	}
	return n
}
