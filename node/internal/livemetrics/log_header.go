package livemetrics

import (
	"context"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
)

// cachedHeader is the baseline of one release.
type cachedHeader struct {
	predictionlog.Header
	release *schemas.Statistics // identifies the release without keeping its weights
	expires time.Time
}

// LogHeader returns the baseline to log with a release's predictions. Calls must not overlap.
func (w *Monitor) LogHeader(m *model.Model) predictionlog.Header {
	c := cachedHeader{release: m.Statistics, expires: dayOf(w.Now()).Add(day)}
	if old := w.headers[m.Name]; old.release == c.release && w.Now().Before(old.expires) {
		return old.Header
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout/2)
	defer cancel()
	// Without readable rows, the baseline is the federation's mean, or equal frequencies.
	p := &prior{known: scorecard.NewKnown(m.Schema)}
	g, err := w.newScorer(m, 0, p)
	if err == nil {
		err = g.readPrior(ctx)
	}
	if err != nil {
		// The labels alone are fast to read, even with an encoder. An erasure needs a retry anyway.
		g.adapts, c.expires = false, w.Now().Add(time.Hour)
		w.logFailure(context.Background(), m.Name, g.readPrior(context.Background()))
	}
	c.Constant = g.ConstantAnswer(p.known)
	if p.offset != nil {
		c.Mean = p.offset.Mean()
	}
	w.headers[m.Name] = c
	return c.Header
}

// readPrior makes g.prior describe the table's current rows.
func (g *scorer) readPrior(ctx context.Context) error {
	table := g.evaluator.TableOf(g.release)
	if table == nil {
		return nil
	}
	rows, err := g.evaluator.Examples.Background(table, g.release.Schema)
	if err != nil {
		return err
	}
	defer rows.Close()
	_, stop := rows.Watch(ctx)
	defer stop()
	last, err := rows.LastArrival()
	if err != nil {
		return err
	}
	return g.updatePrior(ctx, rows, last)
}
