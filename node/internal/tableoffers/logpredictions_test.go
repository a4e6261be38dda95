package tableoffers

import (
	"testing"

	"choir.example/node/internal/nodetest"
)

func TestAnOfferNeverChangesThePredictionLog(t *testing.T) {
	for _, logs := range []bool{false, true} {
		own := nodetest.Payments(t, ":9999", `:9999,"key":true`)
		other := *own
		own.LogPredictions, other.LogPredictions = logs, !logs
		job, offered, err := parse(offerOf(&other))
		noError(t, err)
		next, err := extend(own, offered, job, false)
		noError(t, err)
		if job.LogPredictions || offered.LogPredictions || next.LogPredictions != logs {
			t.Errorf("logs %v: job %+v, offered %+v, next %+v", logs, job, offered, next)
		}
	}
}
