package internal_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"choir.example/internal/config/setting"
)

func TestError(t *testing.T) {
	rate := setting.Errorf("rate", " is %d, want at least 1", -1)
	for _, c := range []struct {
		err        error
		path, text string
	}{
		{rate, "rate", "rate is -1, want at least 1"},
		{setting.Errorf("fleet.speed", ": nothing takes time"), "fleet.speed",
			"fleet: speed: nothing takes time"},
		{setting.In("local", rate), "local.rate", "local: rate is -1, want at least 1"},
		{setting.In("strategy", io.EOF), "strategy", "strategy: EOF"},
		{setting.In("evaluation.personal", rate), "evaluation.personal.rate",
			"evaluation: personal: rate is -1, want at least 1"},
		{setting.In("model", setting.In("layers.2", rate)), "model.layers.2.rate",
			"model: layers: 2: rate is -1, want at least 1"},
		{setting.In("local", fmt.Errorf("of a node: %w", rate)), "local.rate",
			"local: of a node: rate is -1, want at least 1"},
		{setting.At("local", rate), "local.rate", "rate is -1, want at least 1"},
		{setting.At("cohort.nodes", errors.New("both nodes and share")), "cohort.nodes", "both nodes and share"},
	} {
		var e *setting.Error
		if !errors.As(fmt.Errorf("job toy: %w", c.err), &e) || e.Path != c.path || e.Error() != c.text {
			t.Errorf("%+v, want %s: %s", e, c.path, c.text)
		}
	}
	if !errors.Is(setting.In("strategy", io.EOF), io.EOF) {
		t.Error("a cause is lost")
	}
	if setting.In("local", nil) != nil || setting.At("local", nil) != nil {
		t.Error("no error becomes one")
	}
}
