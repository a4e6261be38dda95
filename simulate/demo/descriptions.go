package demo

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// Description says what a demo shows: whose rows train which model, and what is asked of it. The
// code that runs a demo has no case for any of them.
type Description struct {
	Name   string // of the demo, its job and its model
	About  string // in one line
	Nodes  int    // usual number: one for each owner
	Rounds uint64 // usual number

	read    func() (*source, error)
	job     func(schema *schemas.Schema, nodes int, rounds, seed uint64) *choirv1.JobSpec
	metrics []Figure // shown in this order, without values
	// Nodes alone are judged on their own rows. Otherwise each is judged on the rows of all nodes.
	localTestOnly bool
	request       string // asks for a prediction; empty: for the first held-out row

	Rows, Owner          string // in words: "the web-shop sessions", "region"
	Explained            string // what the charted figures mean
	Source               string // of the data, with its licence
	Smaller              string // what the demo leaves out to end soon, and what does not; may be empty
	sums                 string // what the first figure of a round follows from
	predictionName, unit string // what the prediction says, and its unit
}

var (
	auc      = Figure{Key: "auc", Title: "AUC"}
	accuracy = Figure{Key: "accuracy", Title: "accuracy", Percent: true}
)

// descriptions has all demos. The first one is the usual one.
var descriptions = []*Description{
	{
		Name: "purchase", About: "Does a visit to a web shop end in a purchase? Nine regions.",
		Nodes: 9, Rounds: 20, read: shoppers,
		job:     federation.PurchaseJob,
		metrics: []Figure{auc, accuracy},
		Rows:    "the web-shop sessions", Owner: "region", sums: "summed histograms",
		predictionName: "this session ends in a purchase with a probability of", unit: "%",
		Explained: "AUC is the chance that the model rates a visit with a purchase above one without: 0.5 is guessing, 1 is perfect. Cross entropy is how far its answers are from the truth, in nat.",
		Source:    "Online Shoppers Purchasing Intention, 12,330 web-shop sessions, Sakar et al. 2019, CC BY 4.0",
	},
	{
		Name: "recommend", About: "Which of 3,659 gifts does a customer buy next? Nine shops.",
		Nodes: 9, Rounds: 4, read: purchases,
		job: job("recommend", fedavg.Settings{
			Architecture: model.Architecture{Name: "next-item"},
			Head:         model.Head{Recommend: model.RecommendBoth},
			Local: fedavg.LocalSettings{Batch: 128, Negatives: 256, LearningRate: .003,
				Optimiser: model.Optimiser{Kind: "adam"}},
		}, func(*choirv1.JobSpec) {}),
		metrics:       []Figure{{Key: "ndcg@10", Title: "NDCG@10"}, {Key: "hr@10", Title: "HR@10"}},
		localTestOnly: true,
		request:       `{"inputs":[{"name":"history","datatype":"BYTES","shape":[1],"data":["622"]}]}`,
		Rows:          "the purchases", Owner: "shop", sums: "sums",
		predictionName: "after a green teacup, the shop offers",
		Smaller:        "a quarter of the customers; choir simulate run next-item has all",
		Explained:      "HR@10 is the share of purchases that were among the ten offered items. NDCG@10 counts them more the higher they stood. Cross entropy is how far the answers are from the truth, in nat.",
		Source:         "Online Retail, Chen et al. 2012, CC BY 4.0; a quarter of the customers, dealt to shops by chance",
	},
	{
		Name: "questions", About: "What does a customer of a bank ask about? 77 intents, twenty desks.",
		Nodes: 20, Rounds: 7, read: table("questions"),
		job: job("questions", fedavg.Settings{
			Architecture: model.Architecture{Name: "text"},
			Local: fedavg.LocalSettings{Epochs: 5, LearningRate: .01,
				Optimiser: model.Optimiser{Kind: "adam"}, LogitAdjustment: true},
			Strategy: fedavg.StrategySettings{Name: "fedavg", ServerRate: 2},
		}, func(spec *choirv1.JobSpec) { spec.PrunePercent, spec.GatePrunedPpm = 50, 10_000 }),
		metrics: []Figure{accuracy,
			{Key: "surest_80", Title: "of the surest 80 %", Percent: true},
			{Key: "f1", Title: "macro F1"}},
		localTestOnly: true,
		request:       `{"inputs":[{"name":"text","datatype":"BYTES","shape":[1],"data":["My new card has not come yet. Where is it?"]}]}`,
		Rows:          "the questions of customers", Owner: "desk", sums: "sums",
		predictionName: "the customer asks about",
		Smaller:        "few rounds and a small table; the experiment banking77-questions has more",
		Explained:      "Accuracy is the share of questions whose intent the model names. Cross entropy is how far its answers are from the truth, in nat.",
		Source:         "BANKING77, 13,083 questions to a bank, Casanueva et al. 2020, CC BY 4.0; dealt to desks by chance",
	},
	{
		Name: "risk", About: "Is a loan to a small firm paid back? Fifty states.",
		Nodes: 50, Rounds: 30, read: table("loans"),
		job: job("risk", fedavg.Settings{
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
			Local:        fedavg.LocalSettings{Epochs: 1, Batch: 16},
		}, relaxStudentGate),
		metrics:       []Figure{auc, {Key: "average_precision", Title: "average precision"}, accuracy},
		localTestOnly: true,
		Rows:          "the loans", Owner: "state", sums: "summed histograms",
		predictionName: "this loan is lost with a probability of", unit: "%",
		Smaller:   "few rounds; choir simulate run risk-by-state has 60",
		Explained: "AUC is the chance that the model rates a lost loan above one that was paid back: 0.5 is guessing, 1 is perfect. Cross entropy is how far its answers are from the truth, in nat.",
		Source:    "17,491 loans with a guarantee of the U.S. Small Business Administration, 1989 to 2010, Li et al. 2018, public domain",
	},
	{
		Name: "delivery", About: "How many minutes does a trip take? 33 zones of New York.",
		Nodes: 33, Rounds: 30, read: table("trips"),
		job: job("delivery", fedavg.Settings{
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{64}},
			Local:        fedavg.LocalSettings{Epochs: 2, Clip: 1}, // unclipped, a node can diverge
			Strategy:     fedavg.StrategySettings{Name: "scaffold"},
			Head:         model.Head{Quantiles: []float64{.1, .9}},
		}, relaxStudentGate),
		metrics: []Figure{{Key: "rmse", Title: "RMSE"}, {Key: "mae", Title: "MAE"},
			{Key: "r2", Title: "R²"}, {Key: "in_window", Title: "in the window", Percent: true}},
		localTestOnly: true,
		request:       `{"inputs":[{"name":"pickup","datatype":"BYTES","shape":[1],"data":["Central Harlem"]},{"name":"dropoff","datatype":"BYTES","shape":[1],"data":["JFK Airport"]},{"name":"start","datatype":"BYTES","shape":[1],"data":["2024-03-29 17:30"]},{"name":"miles","datatype":"FP64","shape":[1],"data":[17.5]}]}`,
		Rows:          "the taxi trips", Owner: "zone", sums: "sums",
		predictionName: "this trip takes", unit: "minutes",
		Smaller:   "few rounds; choir simulate run delivery-by-zone has 100",
		Explained: "RMSE is how far predictions are from the truth, in minutes, where large errors count more. R² is the part of the differences between trips that the model explains. The window is meant to hold 80 % of the trips.",
		Source:    "50,255 trips with green taxis, NYC Taxi & Limousine Commission, March 2024, open data",
	},
}

// Descriptions returns all demos. The first one is the usual one.
func Descriptions() []*Description { return descriptions }

// Find returns a demo by its name; empty is the usual one.
func Find(name string) (*Description, error) {
	var names []string
	for _, d := range descriptions {
		if name == "" || d.Name == name {
			return d, nil
		}
		names = append(names, d.Name)
	}
	return nil, fmt.Errorf("there is no demo %q, want %s", name, strings.Join(names, ", "))
}

// job returns a job for a schema. adjust changes what is not in its settings.
func job(
	name string, settings fedavg.Settings, adjust func(*choirv1.JobSpec),
) func(*schemas.Schema, int, uint64, uint64) *choirv1.JobSpec {
	return func(schema *schemas.Schema, nodes int, rounds, seed uint64) *choirv1.JobSpec {
		spec := federation.Job(name, schema, &settings, nodes, rounds, seed)
		spec.Protocol = protocol.AllLabelKinds.Version()
		adjust(spec)
		return spec
	}
}

// relaxStudentGate lets students be worse than usual. They learn from made-up rows, which do not
// show how the columns belong together.
func relaxStudentGate(spec *choirv1.JobSpec) { spec.GateStudentPpm = 50_000 }

// source has the rows of a demo.
type source struct {
	schema   *schemas.Schema
	rows     []schemas.Row
	owners   []int                                // the number of each row's owner
	writeCSV func(io.Writer, []schemas.Row) error // see federation.FederationConfig
	names    map[any]string                       // of answers that are only numbers; may be nil
}

func shoppers() (*source, error) {
	schema, rows, regions, err := samples.Shoppers()
	return &source{schema: schema, rows: rows, owners: regions}, err
}

func purchases() (*source, error) {
	p, err := samples.ReadPurchases()
	if err != nil {
		return nil, err
	}
	s := &source{schema: p.Schema(20), writeCSV: p.WriteCSV, names: map[any]string{}}
	s.rows, s.owners = p.Rows(s.schema, 4)
	for i, name := range p.Items {
		s.names[strconv.Itoa(i+1)] = name
	}
	return s, nil
}

// table reads a built-in table.
func table(name string) func() (*source, error) {
	return func() (*source, error) {
		t, err := samples.ReadTable(name)
		if err != nil {
			return nil, err
		}
		return &source{t.Schema, append(t.Train, t.Test...), append(t.TrainOwners, t.TestOwners...),
			t.WriteCSV, nil}, nil
	}
}
