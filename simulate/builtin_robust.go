package simulate

import (
	"choir.example/fedavg"
	"choir.example/model"
	"choir.example/simulate/attack"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// robustSource describes the origin of the experiments that test robust aggregation rules against
// attacks. The rules and attacks follow their papers, but the settings are our own choice.
const robustSource = "20 nodes of which 4 lie, as usual in comparisons of rules (such as Karimireddy et al. 2022, §6)"

// robustRules returns the aggregation rules that the robustness experiments compare: the plain
// mean, and robust rules configured to tolerate 4 Byzantine nodes out of 20. Each is one row of the
// results table.
func robustRules() []fedavg.RobustSettings {
	const f = 4
	rules := []fedavg.RobustSettings{{}}
	for _, name := range []string{
		"median", "trimmed-mean", "krum", "multi-krum", "bulyan", "geometric-median", "centred-clipping",
		"norm-bound",
	} {
		rules = append(rules, fedavg.RobustSettings{Rule: name, F: f})
	}
	return append(rules, fedavg.RobustSettings{Rule: "fltrust"},
		fedavg.RobustSettings{Rule: "median", F: f, Bucket: 2})
}

// robustName returns the name of a rule's row in the results table.
func robustName(s fedavg.RobustSettings) string {
	switch {
	case s.Bucket > 1:
		return "bucketing"
	case s.Rule == "":
		return "mean"
	}
	return s.Rule
}

// robustAttacks returns the scenarios of the robustness experiments: no attack, and several attacks
// by four Byzantine nodes. Each scenario is one column of the results table.
//
// The ALIE attack ("A Little Is Enough") shifts updates by 1.5 standard deviations. The ALIE paper
// uses the same shift, but with more Byzantine nodes. The sign-flip attack is scaled so that four
// Byzantine nodes outweigh sixteen honest nodes.
func robustAttacks() []attack.Settings {
	const byzantine = 4
	return []attack.Settings{
		{},
		{Attack: "label-flip", Nodes: byzantine},
		{Attack: "sign-flip", Nodes: byzantine, Scale: 5},
		{Attack: "alie", Nodes: byzantine, Scale: 1.5},
		{Attack: "inner-product", Nodes: byzantine, Scale: .5},
		{Attack: "min-max", Nodes: byzantine},
		{Attack: "gaussian", Nodes: byzantine},
		{Attack: "mimic", Nodes: byzantine},
		{Attack: "backdoor", Nodes: byzantine, Scale: 5},
	}
}

// robustBuiltins returns experiments for every combination of aggregation rule and attack. They are
// named robust-RULE-ATTACK, where ATTACK is "none" if all nodes are honest. The suffix -dir marks
// the experiments with a Dirichlet label skew.
func robustBuiltins() []Builtin {
	var all []Builtin
	for _, deal := range []struct {
		suffix, table string
		partition     partition.Settings
	}{
		{"", "rules and attacks, IID", partition.Settings{Kind: "iid", Nodes: 20}},
		{"-dir", "rules and attacks, Dirichlet 0.1",
			partition.Settings{Kind: "dirichlet", Nodes: 20, Alpha: .1}},
	} {
		for _, rule := range robustRules() {
			for _, byzantine := range robustAttacks() {
				column := byzantine.Attack
				if column == "" {
					column = "none"
				}
				all = append(all, Builtin{
					Experiment: Experiment{
						Name: "robust-" + robustName(rule) + "-" + column + deal.suffix, Source: robustSource,
						Data: dataset.DataSettings{Name: "fashion-mnist"}, Partition: deal.partition,
						Fleet:        FleetSettings{Liars: byzantine},
						Architecture: model.Architecture{Name: "mlp", Hidden: []int{100}},
						Local:        fedavg.LocalSettings{Epochs: 1, Batch: 32, LearningRate: .1},
						Robust:       rule, Rounds: 30, Evaluation: EvaluationSettings{Every: 5},
					},
					Expected: []Expected{expectClaim("if the rule withstands the attack, accuracy is close to " +
						"that of robust-mean-none" + deal.suffix +
						"; robust-mean-ATTACK shows the attack's effect on plain averaging")},
					Table: deal.table, Row: robustName(rule), Column: column,
				})
			}
		}
	}
	return all
}
