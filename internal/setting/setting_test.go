package setting

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestError(t *testing.T) {
	rate := Errorf("rate", " is %d, want at least 1", -1)
	for _, c := range []struct {
		err        error
		path, text string
	}{
		{rate, "rate", "rate is -1, want at least 1"},
		{Errorf("fleet.speed", ": nothing takes time"), "fleet.speed",
			"fleet: speed: nothing takes time"},
		{In("local", rate), "local.rate", "local: rate is -1, want at least 1"},
		{In("strategy", io.EOF), "strategy", "strategy: EOF"},
		{In("evaluation.personal", rate), "evaluation.personal.rate",
			"evaluation: personal: rate is -1, want at least 1"},
		{In("model", In("layers.2", rate)), "model.layers.2.rate",
			"model: layers: 2: rate is -1, want at least 1"},
		{In("local", fmt.Errorf("of a node: %w", rate)), "local.rate",
			"local: of a node: rate is -1, want at least 1"},
		{At("local", rate), "local.rate", "rate is -1, want at least 1"},
		{At("cohort.nodes", errors.New("both nodes and share")), "cohort.nodes", "both nodes and share"},
	} {
		var e *Error
		if !errors.As(fmt.Errorf("job toy: %w", c.err), &e) || e.Path != c.path || e.Error() != c.text {
			t.Errorf("%+v, want %s: %s", e, c.path, c.text)
		}
	}
	if !errors.Is(In("strategy", io.EOF), io.EOF) {
		t.Error("a cause is lost")
	}
	if In("local", nil) != nil || At("local", nil) != nil {
		t.Error("no error becomes one")
	}
}
