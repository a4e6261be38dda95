package coordinator

import (
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/review"
)

// reviewOfOne returns the scalars of a node whose twelve validation rows have a loss of half a nat.
func reviewOfOne(t *testing.T) []int64 {
	own := review.NodeReview{Ages: make([][review.Bands]eval.Sample, 1),
		Columns: make([]int64, review.ColumnsLen(testSchema(t)))}
	for range 12 {
		own.Ages[0][review.Bands-1].Add(.5)
	}
	return own.Scalars(false)
}

func TestAnImpossibleReviewIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		node := f.enrol("a")[0]
		f.submit(testJob(t, 1))
		node.answer("c1", node.poll("c1"), 0)
		node.answer("c1", node.poll("c1"), 1000)
		task := node.poll("c1")
		for want, change := range map[string]func(*fedavg.Payload){
			"scalars; expected":       func(p *fedavg.Payload) { p.Scalars = p.Scalars[1:] },
			"row count (age band 1)":  func(p *fedavg.Payload) { p.Scalars[0] = 1 },
			"2^23 times the update's": func(p *fedavg.Payload) { p.Scalars[1] = math.MaxInt64 },
		} {
			p := node.payload(task, 0)
			p.Scalars = reviewOfOne(t)
			p.Scalars = append(p.Scalars, make([]int64, baseline.CardLen(testSchema(t)))...)
			change(p)
			envelope, digest := node.sealed(task, p)
			_, err := node.upload(t.Context(), "c1", task.Key, envelope, digest)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
	})
}
