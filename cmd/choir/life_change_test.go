package main

import (
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/node/store"
)

// In the random scenarios of TestLife, the data rarely drifts enough for a job to train on recent
// rows only. Here it does, so the release is evaluated on the newest rows only, and reports this.
func TestALifeForgetsAfterAChange(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	recallStory(t, func(l *life) {
		l.trainJob("daily", 1, "every: 3m")
		for _, s := range l.shops {
			l.importRows(s, store.Train, 160, true)
			l.importRows(s, store.Validation, 40, true)
		}
		l.wait()
		if l.last(lifeRelease.judgedOnFewer).Version == 0 {
			l.failf(ruleMetric, "none of %d releases is judged on fewer rows: %+v", len(l.releases),
				l.states)
		}
	})
}
