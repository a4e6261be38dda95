package demo

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/present/format"
	"choir.example/internal/testutil/tier"
)

func TestPrivateDemo(t *testing.T) {
	tier.Long.Require(t)
	r := runDemo(t, func(cfg *DemoConfig) { cfg.Epsilon = 3 })
	if auc := r.auc("federated"); auc < .8 || auc >= r.Privacy.Unprotected ||
		len(r.Learning) > 0 {
		t.Errorf("AUC %v, %v without privacy; measured in rounds: %v", auc, r.Privacy.Unprotected,
			r.Learning)
	}
	ratio := r.Privacy.MeanRatio
	text, err := json.Marshal(r)
	if err != nil || ratio < .85 || ratio > 1.15 ||
		!strings.Contains(string(text), fmt.Sprintf(`"mean_ratio":%v`, ratio)) ||
		!strings.Contains(r.PrivacyLine(), "mean answer over mean label "+format.Metric(ratio)) {
		t.Errorf("mean ratio %v in %q and %s, %v", ratio, r.PrivacyLine(), text, err)
	}
	for alone, said := range map[float64]bool{.5: false, 1: true} {
		r.Trained = []Training{
			{Key: "federated", Held: []Figure{{Key: "auc", Value: .8}}},
			{Key: "local_mean", Held: []Figure{{Key: "auc", Value: alone}}},
		}
		if strings.Contains(r.PrivacyLine(), "local training would have been") != said {
			t.Errorf("alone %v: %s", alone, r.PrivacyLine())
		}
	}
}

// The demo's settings were tuned on seeds of 100 and above.
func TestCostOfPrivacy(t *testing.T) {
	tier.Quality.Require(t)
	for epsilon, limit := range map[float64]float64{8: .015, 3: .023, 1: .037} {
		var with, without, alone float64
		for seed := range uint64(5) {
			r := runDemo(t, func(cfg *DemoConfig) {
				cfg.Epsilon, cfg.Seed, cfg.Rounds, cfg.Coordinators, cfg.Kill = epsilon, seed, 20, 1, false
			})
			with, without = with+r.auc("federated")/5, without+r.Privacy.Unprotected/5
			alone += r.auc("local_mean") / 5
		}
		t.Logf("epsilon %v: AUC %.4f, %.4f below %.4f; alone %.4f", epsilon, with, without-with, without,
			alone)
		if without-with > limit {
			t.Errorf("epsilon %v costs more than %v", epsilon, limit)
		}
	}
}
