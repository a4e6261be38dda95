package demo

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/basket"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// Description defines a demo: its data, its model and its example prediction.
type Description struct {
	Name   string // name of the demo, its job and its model
	About  string // one-line description
	Nodes  int    // default number of nodes, one per data owner
	Rounds uint64 // default number of rounds

	read    func() (*source, error)
	job     func(schema *schemas.Schema, nodes int, rounds, seed uint64) *choirv1.JobSpec
	metrics []Figure // metrics that the demo shows, in order; their Value fields are unused
	// If localTestOnly is true, each local model is evaluated on its own node's rows. Otherwise it
	// is evaluated on the rows of all nodes.
	localTestOnly bool
	request       string // example prediction request; empty means the first held-out row

	// Rows and Owner are phrases for the report. Rows names the data, such as "the web-shop
	// sessions". Owner names what each node represents, such as "region".
	Rows, Owner string
	Explained   string // explanation of the metrics in the charts
	Source      string // source and licence of the data
	// Smaller explains how the demo was scaled down, and names the experiment that runs at full
	// size. It may be empty.
	Smaller string
	// sums is a phrase that names the aggregated data behind each round's metric, such as "summed
	// histograms". It appears in the demo's output.
	sums string
	// predictionName is the text before the example prediction, such as "this trip takes". unit is
	// the text after it, such as "minutes".
	predictionName, unit string
}

var (
	auc      = Figure{Key: "auc", Title: "AUC"}
	accuracy = Figure{Key: "accuracy", Title: "accuracy", Percent: true}
)

// descriptions lists all demos. The first is the default.
var descriptions = []*Description{
	{
		Name: "purchase", About: "Will a visit to a web shop end in a purchase? 9 regions.",
		Nodes: 9, Rounds: 20, read: shoppers,
		job:     federation.PurchaseJob,
		metrics: []Figure{auc, accuracy},
		Rows:    "the web-shop sessions", Owner: "region", sums: "summed histograms",
		predictionName: "this session ends in a purchase with a probability of", unit: "%",
		Explained: "AUC is the probability that the model scores a visit with a purchase higher than " +
			"one without: 0.5 is random guessing and 1 is perfect. Cross entropy measures the error of " +
			"the predicted probabilities, in nats; lower is better.",
		Source: "Online Shoppers Purchasing Intention, 12,330 web-shop sessions, " +
			"Sakar et al. 2019, CC BY 4.0",
	},
	{
		Name: "recommend", About: "Which of 3,659 gifts will a customer buy next? 9 shops.",
		Nodes: 9, Rounds: basket.Rounds, read: purchases,
		job: job("recommend", fedavg.Settings{
			Architecture: model.Architecture{Name: "next-item"},
			Head:         model.Head{Recommend: model.RecommendBaskets, Repeats: true},
		}, func(spec *choirv1.JobSpec) {
			spec.Personalise = true
		}),
		metrics:       figuresOf(scorecard.BasketFigures()),
		localTestOnly: true,
		request:       `{"inputs":[{"name":"history","datatype":"BYTES","shape":[1],"data":["622"]}]}`,
		Rows:          "the purchases", Owner: "shop", sums: "summed totals",
		predictionName: "with a green teacup, the top recommendation is",
		Smaller:        "a quarter of the customers",
		Explained: "NDCG@10 measures how well ten recommendations match a customer's next basket; 1 is " +
			"perfect. It is also shown for items that are new to the customer, and for customers with at " +
			"most two earlier baskets. HR@10 is the fraction of baskets with a recommended item. The " +
			"ranking loss is 1 minus the mean of NDCG@10 on all items and on new items. The held-out " +
			"baskets are those from November 2011 on.",
		Source: "Online Retail, Chen et al. 2012, CC BY 4.0; a quarter of the customers, " +
			"assigned to shops at random",
	},
	{
		Name: "questions", About: "What is a bank customer asking about? 77 intents, 20 help desks.",
		Nodes: 20, Rounds: 7, read: table("questions"),
		job: job("questions", fedavg.Settings{
			Architecture: model.Architecture{Name: "text"},
			Local: fedavg.LocalSettings{Epochs: 5, LearningRate: .01,
				Optimiser: model.Optimiser{Kind: "adam"}, LogitAdjustment: true},
			Strategy: fedavg.StrategySettings{Name: "fedavg", ServerRate: 2},
		}, func(spec *choirv1.JobSpec) { spec.PrunePercent, spec.GatePrunedPpm = 50, 10_000 }),
		metrics: []Figure{accuracy,
			{Key: "surest_80", Title: "at 80 % coverage", Percent: true},
			{Key: "f1", Title: "macro F1"}},
		localTestOnly: true,
		request:       `{"inputs":[{"name":"text","datatype":"BYTES","shape":[1],"data":["My new card has not come yet. Where is it?"]}]}`,
		Rows:          "the customer questions", Owner: "desk", sums: "summed totals",
		predictionName: "the customer is asking about",
		Smaller: "few rounds and a small embedding table; the experiment banking77-questions " +
			"is larger",
		Explained: "Accuracy is the fraction of questions whose intent is predicted correctly. " +
			"Accuracy at 80 % coverage counts only the 80 % most confident predictions. Cross entropy " +
			"measures the error of the predicted probabilities, in nats; lower is better.",
		Source: "BANKING77, 13,083 questions to a bank, Casanueva et al. 2020, CC BY 4.0; " +
			"assigned to desks at random",
	},
	{
		Name: "risk", About: "Will a small business repay its loan? 50 states.",
		Nodes: 50, Rounds: 30, read: table("loans"),
		job: job("risk", fedavg.Settings{
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
			Local:        fedavg.LocalSettings{Epochs: 1, Batch: 16},
		}, relaxStudentGate),
		metrics:       []Figure{auc, {Key: "average_precision", Title: "average precision"}, accuracy},
		localTestOnly: true,
		Rows:          "the loans", Owner: "state", sums: "summed histograms",
		predictionName: "this loan defaults with a probability of", unit: "%",
		Smaller: "few rounds; choir simulate run risk-by-state uses 60",
		Explained: "AUC is the probability that the model scores a defaulted loan higher than a repaid " +
			"one: 0.5 is random guessing and 1 is perfect. Cross entropy measures the error of the " +
			"predicted probabilities, in nats; lower is better.",
		Source: "17,491 loans guaranteed by the U.S. Small Business Administration, 1989 to 2010, " +
			"Li et al. 2018, public domain",
	},
	{
		Name: "delivery", About: "How many minutes will a taxi trip take? 33 zones of New York.",
		Nodes: 33, Rounds: 30, read: table("trips"),
		job: job("delivery", fedavg.Settings{
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{64}},
			// Clip the gradients, because a node's training can diverge otherwise.
			Local:    fedavg.LocalSettings{Epochs: 2, Clip: 1},
			Strategy: fedavg.StrategySettings{Name: "scaffold"},
			Head:     model.Head{Quantiles: []float64{.1, .9}},
		}, relaxStudentGate),
		metrics: []Figure{{Key: "rmse", Title: "RMSE"}, {Key: "mae", Title: "MAE"},
			{Key: "r2", Title: "R²"}, {Key: "in_window", Title: "within interval", Percent: true}},
		localTestOnly: true,
		request:       `{"inputs":[{"name":"pickup","datatype":"BYTES","shape":[1],"data":["Central Harlem"]},{"name":"dropoff","datatype":"BYTES","shape":[1],"data":["JFK Airport"]},{"name":"start","datatype":"BYTES","shape":[1],"data":["2024-03-29 17:30"]},{"name":"miles","datatype":"FP64","shape":[1],"data":[17.5]}]}`,
		Rows:          "the taxi trips", Owner: "zone", sums: "summed totals",
		predictionName: "this trip takes", unit: "minutes",
		Smaller: "few rounds; choir simulate run delivery-by-zone uses 100",
		Explained: "RMSE is the root mean squared error in minutes, which gives more weight to large " +
			"errors. R² is the fraction of the variance in trip duration that the model explains. The " +
			"prediction interval should contain 80 % of the trips.",
		Source: "50,255 green taxi trips, NYC Taxi & Limousine Commission, March 2024, open data",
	},
}

// Descriptions returns all demos. The first is the default.
func Descriptions() []*Description { return descriptions }

// Find returns the demo with the given name, or the default demo if name is empty.
func Find(name string) (*Description, error) {
	var names []string
	for _, d := range descriptions {
		if name == "" || d.Name == name {
			return d, nil
		}
		names = append(names, d.Name)
	}
	return nil, fmt.Errorf("unknown demo %q; expected one of %s", name, strings.Join(names, ", "))
}

// job returns a function that builds a demo's job spec from the given training settings. The adjust
// callback sets the remaining fields of the spec.
func job(
	name string, settings fedavg.Settings, adjust func(*choirv1.JobSpec),
) func(*schemas.Schema, int, uint64, uint64) *choirv1.JobSpec {
	return func(schema *schemas.Schema, nodes int, rounds, seed uint64) *choirv1.JobSpec {
		spec := federation.Job(name, schema, &settings, nodes, rounds, seed)
		spec.Protocol = protocol.Floor
		adjust(spec)
		return spec
	}
}

// relaxStudentGate loosens the quality gate for student models. Students are distilled on synthetic
// rows, which lack the correlations between columns, so they match the full model less closely.
func relaxStudentGate(spec *choirv1.JobSpec) { spec.GateStudentPpm = 50_000 }

// source holds the rows of a demo.
type source struct {
	schema *schemas.Schema
	rows   []schemas.Row
	owners []int // index of each row's data owner, such as a region
	// writeCSV writes rows to the file that a node imports. If it is nil, readers.WriteCSV is used.
	writeCSV func(io.Writer, []schemas.Row) error
	names    map[any]string // display names for predicted item ids; may be nil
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
	s := &source{writeCSV: p.WriteCSV, names: map[any]string{}}
	if s.schema, s.rows, s.owners, err = samples.Baskets(p); err != nil {
		return nil, err
	}
	for i, name := range p.Items {
		s.names[strconv.Itoa(i+1)] = name
	}
	return s, nil
}

// table returns a function that reads the named built-in table.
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
