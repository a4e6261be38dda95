package simulate

import (
	"choir.example/fedavg"
	devices "choir.example/internal/protocol/device"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// deviceBuiltins returns the experiments that measure the defaults of device jobs.
func deviceBuiltins() []Builtin {
	items := Experiment{
		Name:       "devices-next-item",
		Source:     "Chen, Sain and Guo 2012, built in: purchases in a web shop, on 4,076 devices",
		Population: devices.Population,
		Data:       dataset.DataSettings{Name: "purchases"},
		Partition:  partition.Settings{Kind: "natural"},
		Rounds:     100, Evaluation: EvaluationSettings{Every: 100}, Seeds: []uint64{0, 1, 2},
	}
	shoppers := items
	shoppers.Name, shoppers.Data.Name, shoppers.Rounds = "devices-shoppers", "shoppers", 0
	shoppers.Source = "Sakar et al. 2019, built in: sessions in a web shop, on 600 devices"
	shoppers.Partition = partition.Settings{Nodes: 600}
	shoppers.Compression.Codec = fedavg.CodecAdaptive // the default in jobs, but not in experiments

	loans := shoppers
	loans.Name, loans.Data.Name = "devices-loans", "loans"
	loans.Source = "Li, Mickel and Taylor 2018, built in: loans to small firms, on 600 devices"

	counts := items
	counts.Name, counts.Rounds, counts.Compression = "devices-private-counts", 0, fedavg.Compression{}
	counts.Privacy = fedavg.Privacy{Protect: fedavg.ProtectNode, Epsilon: 8}

	private := counts
	private.Name, private.Data.Name = "devices-private-shoppers", "shoppers"
	private.Source = "Sakar et al. 2019, built in: sessions in a web shop, on 2,100 devices"
	private.Partition = partition.Settings{Nodes: 2100}

	return []Builtin{
		{Experiment: counts, Expected: []Expected{expectClaim("HR@10 of at least 0.13")}},
		{Experiment: private, Expected: []Expected{expectClaim("an AUC of at least 0.85")}},
		{Experiment: items, Expected: []Expected{
			expectClaim("HR@10 0.2806 for a pooled network, 0.0358 for the popularity baseline")}},
		{Experiment: shoppers, Expected: []Expected{expectClaim("a mean AUC of at least 0.92")}},
		{Experiment: loans, Expected: []Expected{
			expectClaim("AUC 0.802 for the pooled model (bench/pooled.py)")}},
	}
}
