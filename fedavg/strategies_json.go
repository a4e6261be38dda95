package fedavg

import (
	"encoding/json"

	"choir.example/internal/config/setting"
)

// strategyFields is StrategySettings without its JSON methods.
type strategyFields StrategySettings

// MarshalJSON omits parameters that are 0, except for a file's explicit "mu: 0" for fedprox. That
// strategy rejects an absent mu.
func (s StrategySettings) MarshalJSON() ([]byte, error) {
	if s.Name != "q-fedavg" && s.Q == setting.Negligible {
		s.Q = 0 // every strategy accepts "q: 0"
	}
	if s.Name != "fedprox" || !setting.IsExplicitZero(s.Mu) {
		return json.Marshal(strategyFields(s))
	}
	return json.Marshal(struct {
		strategyFields
		Mu int `json:"mu"`
	}{strategyFields: strategyFields(s)})
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (s *StrategySettings) UnmarshalJSON(text []byte) error {
	fields := struct {
		*strategyFields
		Mu *float64 `json:"mu"`
	}{strategyFields: (*strategyFields)(s)}
	if err := json.Unmarshal(text, &fields); err != nil || fields.Mu == nil {
		return err
	}
	s.Mu = *fields.Mu
	if s.Mu == 0 {
		s.Mu = setting.ExplicitZero()
	}
	return nil
}
