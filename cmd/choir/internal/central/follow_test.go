package central

import (
	"io"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/model"
)

// After an epoch, but at most every two seconds, the figures of the validation part are printed.
func TestTrainingTellsOfEpochs(t *testing.T) {
	source := Source{Data: "shoppers", Model: "logistic"}
	set, err := source.Load(t.Context(), &cli.Terminal{Out: io.Discard, Err: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	network, err := source.Network(set, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var talk strings.Builder
	f := &follower{set: set, talk: &talk, predictor: model.NewPredictor(network, network.Initial(1)),
		epoch: 5, epochs: 3, start: time.Now().Add(-time.Minute)}
	for range 12 {
		f.step()
	}
	if got := talk.String(); strings.Count(got, "\n") != 1 ||
		!strings.HasPrefix(got, "epoch 1 of 3, 60 s: validation accuracy 0.") {
		t.Errorf("told %q", got)
	}
}
