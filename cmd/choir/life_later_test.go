package main

import (
	"math"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
)

func (l *life) later(s *lifeShop) *node.LaterEvaluation {
	time.Sleep(2 * time.Minute)
	status, err := s.node.Status()
	l.must(err)
	if len(status.Evaluations) != 1 || status.Evaluations[0].Alone == nil || status.Evaluations[0].Personal == nil {
		l.failf(rulePrinted, "the status has %v", status.Evaluations)
	}
	return status.Evaluations[0].Later
}

// The outlier shop receives rows that follow the other shops' rule. Its own models predict these
// rows badly until they have trained on them, and the metrics must be computed before that
// training.
func TestModelsAreComparedOnRowsThatCameAfterThem(t *testing.T) {
	tier.Costly.Require(t)
	personalStory(t, "", func(l *life, odd *lifeShop) {
		odd.alone = true
		l.reconfigure(odd, "serve_worse: true")
		l.releaseDefault("j2", "")
		if got := l.later(odd); got != nil {
			l.failf(rulePrinted, "no row has come, and the status says %v", got)
		}

		rows, file := l.drawRows(600, 0, false)
		_, shared := l.ask(odd, rows, false)
		_, personal := l.askFor("personal", odd, rows, false)
		want := func(when string) {
			got := l.later(odd)
			if got == nil || got.Rows != 600 || got.Alone == nil || got.Personal == nil ||
				*got.Alone > .4 || math.Abs(got.Shared-pairsInOrder(rows, shared)) > .01 ||
				math.Abs(*got.Personal-pairsInOrder(rows, personal)) > .01 {
				l.failf(rulePrinted, "%s: %v; served were shared %.3f, personal %.3f", when, got,
					pairsInOrder(rows, shared), pairsInOrder(rows, personal))
			}
		}
		l.switchOff(odd)
		done := l.importFile(odd, l.table(), store.Train, file)
		odd.train = append(odd.train, rows...)
		odd.imports = append(odd.imports, lifeImport{done.Import.ID, rows})
		l.switchOn(odd)
		want("after an import into the stopped node")
		l.expect(l.personalStatus(odd), "trained on 760 rows")
		l.releaseDefault("j3", "")
		want("after the next release")
		l.owned(odd, "erase", 1<<40)
		want("after an erasure")

		l.importRows(odd, store.Validation, 20, true)
		if got := l.later(odd); got.Rows != 620 {
			l.failf(rulePrinted, "after 20 more rows: %v", got)
		}
		l.owned(odd, "erase", 1<<41) // before a model change has finalised the day's metrics
		time.Sleep(2 * time.Hour)
		l.reconfigure(odd, "")
		if got := l.later(odd); got.Rows != 620 {
			l.failf(rulePrinted, "after an erasure and a restart: %v", got)
		}
		_, err := odd.node.Store().Delete(done.Import.ID)
		l.must(err)
		odd.train, odd.imports = odd.train[:160], odd.imports[:1]
		if got := l.later(odd); got != nil {
			l.failf(rulePrinted, "the import is deleted, and the status says %v", got)
		}
	})
}
