package historycache

import (
	"sync"

	"choir.example/internal/predict/forecast"
	"choir.example/model"
	"choir.example/model/task"
)

// replay is the mix of one release, computed on first use.
type replay struct {
	release *model.Model
	mix     func() *forecast.Mix
}

// mixes holds a replay for each model name. It belongs to one Totals, and is discarded with it.
type mixes struct {
	mu     sync.Mutex
	byName map[string]replay
}

// Mix returns the mix of a release for these totals. Concurrent callers share one replay. Callers
// must drop the result together with t.
func (t Totals) Mix(release *model.Model, p task.Predictor) *forecast.Mix {
	t.mixes.mu.Lock()
	r := t.mixes.byName[release.Name]
	if r.release != release {
		r = replay{release, sync.OnceValue(func() *forecast.Mix {
			return forecast.New(release, p, t.Table, t.End()-1)
		})}
		t.mixes.byName[release.Name] = r
	}
	t.mixes.mu.Unlock()
	return r.mix()
}
