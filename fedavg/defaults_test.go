package fedavg

import (
	"errors"
	"strings"
	"testing"

	"choir.example/internal/config/setting"
	"choir.example/model"
)

// The default optimiser of each architecture is compatible with every strategy.
func TestUsualOptimiserSuitsEveryStrategy(t *testing.T) {
	text := model.Architecture{Name: "text"}
	if s := (LocalSettings{}).WithDefaultsFor(text, "fedavg"); s.Optimiser.Kind != "adam" ||
		s.LearningRate != .01 {
		t.Errorf("text learns with %+v", s)
	}
	if s := (LocalSettings{LearningRate: .3}).WithDefaultsFor(text, ""); s.Optimiser.Kind != "" ||
		s.LearningRate != .3 {
		t.Errorf("a rate that was given became %+v", s)
	}
	for _, name := range Strategies() {
		s := Settings{Architecture: text, Local: LocalSettings{}.WithDefaultsFor(text, name),
			Strategy: StrategySettings{Name: name}}
		_, err := s.Algorithm([]int{8}, 3, 100)
		if about := (*setting.Error)(nil); errors.As(err, &about) &&
			strings.HasPrefix(about.Path, "local") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
