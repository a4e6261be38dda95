package fedavg

import (
	"encoding/json"

	"choir.example/internal/config/setting"
)

// strategyFields is StrategySettings without its JSON methods.
type strategyFields StrategySettings

// MarshalJSON omits parameters that are 0, except for a file's explicit "mu: 0" for fedprox and
// "q: 0" for q-fedavg. These strategies require the parameter.
func (s StrategySettings) MarshalJSON() ([]byte, error) {
	switch {
	case s.Name == "fedprox" && setting.IsExplicitZero(s.Mu):
		return json.Marshal(struct {
			strategyFields
			Mu int `json:"mu"`
		}{strategyFields: strategyFields(s)})
	case s.Name == "q-fedavg" && setting.IsExplicitZero(s.Q):
		return json.Marshal(struct {
			strategyFields
			Q int `json:"q"`
		}{strategyFields: strategyFields(s)})
	}
	return json.Marshal(strategyFields(s))
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (s *StrategySettings) UnmarshalJSON(text []byte) error {
	fields := struct {
		*strategyFields
		Mu *float64 `json:"mu"`
		Q  *float64 `json:"q"`
	}{strategyFields: (*strategyFields)(s)}
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	setExplicit(&s.Mu, fields.Mu)
	setExplicit(&s.Q, fields.Q)
	return nil
}

// setExplicit stores a parameter's value, if it has one, and marks a 0 as explicit.
func setExplicit(parameter, value *float64) {
	switch {
	case value == nil:
	case *value == 0:
		*parameter = setting.ExplicitZero()
	default:
		*parameter = *value
	}
}
