package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"choir.example/node/store"
)

// rawRow is a row of a shop's export, with an id, a customer and a time. A tabular row has x, z,
// way and a label. A purchase has the customer's earlier purchases, and an item as its label.
type rawRow struct {
	id, at   int64 // 0 for feedback rows
	x, z     float64
	way      string
	customer int64
	history  []string
	label    any

	validates bool // true if the node assigned this row to the validation split
	orderLine
}

// labelKind is the test's own description of a kind of label; it shares no code with choir. The
// values parameters are the categories or items of a schema.
type labelKind struct {
	name       string
	schema     func(values []string) string
	label      func(r *rawRow, signal float64) any // nil for purchases
	good, weak []string                            // settings of good and weak jobs
	metric     string
	sign       float64 // -1 if a lower metric is better
	measure    func(rows []*rawRow, answers []servedAnswer) float64
	orderKind
}

// orderKind describes an export of orders, whose table has groups and a shareable column.
type orderKind struct {
	delayed bool // a label delay, inherited columns and history features
	baskets bool
}

// servedAnswer holds the outputs of the prediction for one row, by name.
type servedAnswer map[string][]any

func (a servedAnswer) number(output string) float64 { return a[output][0].(float64) }

func tableSchema(label string) func([]string) string {
	return func(values []string) string {
		return strings.ReplaceAll(`{name: orders, unit: order, label: y, ID
  {name: customer, owner: true}, {name: at, kind: time},
  {name: x, kind: numeric, max: 1}, {name: z, kind: numeric, max: 1},
  {name: way, kind: category, categories: [VALUES]}, {name: y, required: true, `+label+"}]}\n",
			"VALUES", strings.Join(values, ", "))
	}
}

func purchaseSchema(items []string) string {
	return fmt.Sprintf(`{name: sales, unit: purchase, label: item, ID
  {name: customer, kind: id, hashed: true, owner: true, required: true},
  {name: at, kind: time, required: true},
  {name: history, kind: sequence, length: 6, max: %d, of: item, by: customer},
  {name: item, kind: id, required: true, categories: [%s]}]}
`, len(items), strings.Join(items, ", "))
}

var (
	goodTable = []string{"rounds: 2\nlocal: {epochs: 8}", "rounds: 2\nlocal: {epochs: 8}\nrelease: best",
		"rounds: 1\nlocal: {epochs: 8}\narchitecture: {name: mlp, hidden: [8]}",
		"rounds: 3", "rounds: 4\narchitecture: {name: trees, trees: 20, depth: 3, rate: 0.6}"}
	weakJob = []string{"rounds: 1\nlocal: {learning_rate: 0.005}",
		"rounds: 2\nlocal: {learning_rate: 0.005, steps: 2, round_decay: 0.5}"}
)

var labelKinds = []labelKind{
	{"yes or no", tableSchema("kind: boolean"), func(_ *rawRow, signal float64) any { return signal > 0 },
		goodTable, weakJob, "auc", 1, pairsInOrder, orderKind{}},
	{"classes", tableSchema("kind: category, categories: [VALUES]"),
		func(r *rawRow, signal float64) any { return map[bool]string{true: r.way, false: "v0"}[signal > -.3] },
		goodTable, weakJob, "accuracy", 1, func(rows []*rawRow, answers []servedAnswer) (right float64) {
			for i, r := range rows {
				if answers[i]["label"][0] == r.label {
					right++
				}
			}
			return right / float64(len(rows))
		}, orderKind{}},
	{"a number", tableSchema("kind: numeric, min: -4, max: 4"),
		func(_ *rawRow, signal float64) any { return math.Round(100*signal) / 100 },
		goodTable, weakJob, "rmse", -1, func(rows []*rawRow, answers []servedAnswer) (squares float64) {
			for i, r := range rows {
				squares += math.Pow(answers[i].number("value")-r.label.(float64), 2)
			}
			return math.Sqrt(squares / float64(len(rows)))
		}, orderKind{}},
	{"the next item", purchaseSchema, nil, []string{"recommend: counts", "rounds: 2\nlocal: {epochs: 3}"},
		weakJob, "ndcg@10", 1, discountedGain, orderKind{}},
	{"a later return", returnsSchema, func(_ *rawRow, signal float64) any { return signal > 0 },
		goodTable, weakJob, "auc", 1, pairsInOrder, orderKind{delayed: true}},
	{name: "the next basket", schema: basketSchema, orderKind: orderKind{baskets: true},
		good: []string{"recommend: baskets"}, weak: []string{"recommend: baskets"}},
}

// pairsInOrder computes the AUC.
func pairsInOrder(rows []*rawRow, answers []servedAnswer) float64 {
	scores, sum := map[any][]float64{}, 0
	for i, r := range rows {
		scores[r.label] = append(scores[r.label], answers[i].number("probability"))
	}
	for _, yes := range scores[true] {
		for _, no := range scores[false] {
			sum += 1 + cmp.Compare(yes, no)
		}
	}
	return float64(sum) / float64(2*len(scores[true])*len(scores[false]))
}

// discountedGain computes NDCG@10. An item is ranked after other items with the same score.
func discountedGain(rows []*rawRow, answers []servedAnswer) (gain float64) {
	for i, r := range rows {
		rank, scores := slices.Index(answers[i]["items"], r.label), answers[i]["scores"]
		for rank >= 0 && rank+1 < len(scores) && scores[rank+1] == scores[rank] {
			rank++
		}
		if rank >= 0 && rank < 10 {
			gain += 1 / math.Log2(float64(rank+2))
		}
	}
	return gain / float64(len(rows))
}

// drawRows returns random rows for a schema version, and a file that contains them. If wrong is
// true, the labels follow the opposite rule.
func (l *life) drawRows(n, growth int, wrong bool) (rows []*rawRow, file string) {
	values, sign := len(l.values[growth]), 1
	if wrong {
		sign = -1
	}
	if l.kind.hasOrders() {
		rows = l.drawOrders(n, growth, sign)
		return rows, l.export(rows)
	}
	for l.kind.label == nil && len(rows) < n { // each customer buys four consecutive items
		var history []string
		l.customers++
		for k, first := 0, values+l.rng.IntN(values); k < 4; k++ {
			r := &rawRow{customer: 1234567890123456000 + l.customers, history: slices.Clone(history),
				label: fmt.Sprint("v", (first+sign*k)%values)}
			rows, history = append(rows, r), append(history, r.label.(string))
		}
	}
	for len(rows) < n {
		if len(rows)%4 == 0 {
			l.customers++
		}
		way := l.rng.IntN(values)
		r := &rawRow{customer: l.customers, x: l.rng.Float64(), z: l.rng.Float64(), way: fmt.Sprint("v", way)}
		r.label = l.kind.label(r, float64(sign)*(r.x-r.z+float64(way%2)-1+l.rng.Float64()))
		rows = append(rows, r)
	}
	for k, r := range rows {
		l.ids++
		r.id, r.at = l.ids, 1750000000+int64(k%4)
	}
	return rows, l.export(rows)
}

// export returns the rows as the text of a file.
func (l *life) export(rows []*rawRow) string {
	if l.kind.hasOrders() {
		return l.exportOrders(rows)
	}
	var b strings.Builder
	for _, r := range rows {
		fmt.Fprintf(&b, "%d,%d,%d,", r.id, r.customer, r.at)
		if l.kind.label != nil {
			fmt.Fprintf(&b, "%v,%v,%s,", r.x, r.z, r.way)
		}
		fmt.Fprintln(&b, r.label)
	}
	if l.kind.label == nil {
		return "id,customer,at,item\n" + b.String()
	}
	return "id,customer,at,x,z,way,y\n" + b.String()
}

// servedReply is a node's response to a prediction request.
type servedReply struct {
	Version    uint64 `json:"model_version,string"`
	Parameters struct {
		Digest     string
		Answer     string
		Prediction string `json:"prediction_id"`
	}
	Outputs []struct {
		Name string
		Data []any
	}
}

// ask requests predictions for raw rows from a shop's federated model. If byCustomer is true, the
// node looks up each row's history.
func (l *life) ask(s *lifeShop, rows []*rawRow, byCustomer bool) (servedReply, []servedAnswer) {
	return l.askFor("shared", s, rows, byCustomer)
}

// askFor is like ask but selects the federated or the personal model.
func (l *life) askFor(
	answer string, s *lifeShop, rows []*rawRow, byCustomer bool,
) (servedReply, []servedAnswer) {
	return l.askWith(map[string]any{"k": 11, "answer": answer}, s, rows, byCustomer)
}

func (l *life) askWith(
	parameters map[string]any, s *lifeShop, rows []*rawRow, byCustomer bool,
) (servedReply, []servedAnswer) {
	var inputs []any
	input := func(name, datatype string, of func(*rawRow) any) {
		var data []any
		for _, r := range rows {
			data = append(data, of(r))
		}
		inputs = append(inputs, map[string]any{"name": name, "datatype": datatype, "data": data,
			"shape": []int{len(rows)}})
	}
	switch {
	case l.kind.label != nil:
		input("x", "FP64", func(r *rawRow) any { return r.x })
		input("z", "FP64", func(r *rawRow) any { return r.z })
		input("way", "BYTES", func(r *rawRow) any { return r.way })
	case byCustomer:
		input("customer", "INT64", func(r *rawRow) any { return r.customer })
	default:
		input("history", "BYTES", func(r *rawRow) any { return strings.Join(r.history, " ") })
	}
	if l.kind.hasOrders() && byCustomer {
		input("order", "BYTES", func(r *rawRow) any { return fmt.Sprint("o", r.order) })
		input("at", "FP64", func(r *rawRow) any { return r.at })
	}
	if l.kind.delayed && byCustomer {
		input("customer", "INT64", func(r *rawRow) any { return r.customer })
		input("till", "BYTES", func(r *rawRow) any { return fmt.Sprint("t", r.till) })
	} else if l.kind.delayed {
		for e, entity := range lifeEntities {
			for f, name := range lifeFeatureNames {
				input(entity+"_"+name, "FP64", func(r *rawRow) any { return r.features[e][f] })
			}
		}
	}
	var reply servedReply
	body := map[string]any{"inputs": inputs, "parameters": parameters}
	if refusal := l.post(s, "infer", body, &reply); refusal != "" {
		l.failf(ruleServes, "%s answers %s", s.name, refusal)
	}
	answers := make([]servedAnswer, len(rows))
	for i := range answers {
		answers[i] = servedAnswer{}
		for _, o := range reply.Outputs {
			each := len(o.Data) / len(rows)
			answers[i][o.Name] = o.Data[i*each : (i+1)*each]
		}
	}
	return reply, answers
}

func (s *lifeShop) rows() []*rawRow { return slices.Concat(s.train, s.validation) }

// judged returns a shop's validation rows with final labels. The test keeps rows in s.train even if
// the node chose them for validation, because they belong to the same customers.
func (s *lifeShop) judged() []*rawRow {
	feedback := slices.DeleteFunc(slices.Clone(s.train), func(r *rawRow) bool { return !r.validates })
	return matureRows(slices.Concat(s.validation, feedback))
}

// keepFeedback records a row that a shop has just accepted as feedback, and the split it was
// assigned to.
func (l *life) keepFeedback(s *lifeShop, row *rawRow) {
	if l.kind.hasOrders() {
		reportLabels([]*rawRow{row}, time.Now().Unix())
		l.keepWithSplits(s, row)
		return
	}
	status, err := s.node.Status()
	l.must(err)
	row.validates = status.Rows[store.Validation] > len(s.judged())
	s.train = append(s.train, row)
}

// nextPurchase returns a row whose history is everything that a customer has bought at a shop.
func (s *lifeShop) nextPurchase(customer int64) *rawRow {
	next := &rawRow{customer: customer}
	for _, r := range s.train {
		if item, ok := r.label.(string); ok && r.customer == customer {
			next.history = append(next.history, item)
		}
	}
	return next
}
