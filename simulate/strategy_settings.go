package simulate

import (
	"reflect"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
)

// externalStrategyName selects a strategy whose server side is the user's program.
const externalStrategyName = "external"

func (x *Experiment) hasExternalStrategy() bool { return x.Strategy.Name == externalStrategyName }

// checkExternalStrategy rejects the settings that cannot be combined with an external strategy.
func (t *trial) checkExternalStrategy() error {
	x, s := t.exp, t.exp.Strategy
	accepted := fedavg.StrategySettings{Name: s.Name, Command: s.Command, Dir: s.Dir,
		Settings: s.Settings}
	switch {
	case !x.hasExternalStrategy():
		return nil
	case len(s.Command) == 0:
		return setting.Errorf("strategy.name", " is external, which requires a command, as in "+
			"{name: external, command: [python3, mine.py]}")
	case !reflect.DeepEqual(s, accepted):
		return setting.Errorf("strategy.name", " is external, which accepts only command, dir and "+
			"settings; put the program's parameters under strategy.settings")
	case x.Own.Strategy != nil:
		return setting.Errorf("strategy.name", " is external, but Own.Strategy is set too")
	case t.result.Fidelity == System:
		return setting.Errorf("strategy.name", " is external, but a real coordinator never runs a "+
			"job's code; use the math fidelity")
	case x.Own.Rule != nil || x.Robust.Rule != "" && x.Robust.Rule != "mean":
		return setting.Errorf("robust.rule", " cannot be combined with an external strategy, which "+
			"aggregates the updates itself; remove one of them")
	case x.Privacy.Protects():
		return setting.Errorf("privacy", ": differential privacy cannot be combined with an external "+
			"strategy, because the accounting does not cover its selection of clients or their metrics")
	case t.masks().On:
		return setting.Errorf("privacy.updates", " is masked, but an external strategy needs each "+
			"update; use plain updates")
	}
	return setting.CheckFreeform("strategy.settings", s.Settings)
}
