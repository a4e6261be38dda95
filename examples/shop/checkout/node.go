package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

// node is a client of a choir node's HTTP API.
type node struct{ url, tokenFile string }

type score struct {
	PredictionID string
	Probability  float64
	Alert        bool     // the probability has reached the threshold in job.yaml
	Reasons      []string // the inputs that raised the probability most
}

type object = map[string]any

func (n node) score(p payment) (score, error) {
	var reply struct {
		Parameters struct {
			PredictionID string `json:"prediction_id"`
			Warnings     any
		}
		Outputs []struct{ Data []any }
	}
	err := n.post("/v2/models/chargeback/infer", object{"inputs": inputs(p),
		"outputs": []object{{"name": "probability"}, {"name": "alert"}, {"name": "reasons"}}}, &reply)
	if err != nil {
		return score{}, err
	}
	if reply.Parameters.Warnings != nil {
		fmt.Fprintln(os.Stderr, "checkout: warning:", reply.Parameters.Warnings)
	}
	// The outputs come in the requested order. Empty names pad the reasons.
	s := score{PredictionID: reply.Parameters.PredictionID,
		Probability: reply.Outputs[0].Data[0].(float64), Alert: reply.Outputs[1].Data[0].(bool)}
	for _, reason := range reply.Outputs[2].Data {
		if reason != "" {
			s.Reasons = append(s.Reasons, reason.(string))
		}
	}
	return s, nil
}

// store adds the payment as a row without an outcome. A prediction alone stores nothing.
func (n node) store(p payment) error {
	return n.post("/v2/tables/payments/rows", []payment{p}, &struct{}{})
}

// A status says what the node did with an outcome.
type status string

const (
	final   status = "final"
	waiting status = "waiting for the label delay"
	skipped status = "skipped, because the row has expired or its customer was erased"
)

// feedback sets the outcome of the row that has the order's id.
func (n node) feedback(o order) (status, error) {
	var reply struct{ Waiting, Expired, Blocked int }
	err := n.post("/v2/models/chargeback/feedback", object{
		"prediction_id": o.Score.PredictionID,
		"outcome":       o.Chargeback,
		"inputs":        inputs(o.Payment), // the node's cache lasts 24 hours, or until a restart
		"replace":       true,              // allows retries, and a chargeback after settlement
	}, &reply)
	switch {
	case err != nil:
		return "", err
	case reply.Expired+reply.Blocked > 0:
		return skipped, nil
	case reply.Waiting > 0:
		return waiting, nil
	}
	return final, nil
}

// inputs returns the raw row, with one tensor per column.
func inputs(p payment) []object {
	tensor := func(name, datatype string, value any) object {
		return object{"name": name, "datatype": datatype, "shape": []int{1}, "data": []any{value}}
	}
	return []object{
		tensor("order_id", "BYTES", p.ID),
		tensor("time", "BYTES", p.Time),
		tensor("customer", "BYTES", p.Customer),
		tensor("terminal", "BYTES", p.Terminal),
		tensor("amount", "FP64", p.Amount),
	}
}

func (n node) post(path string, body, reply any) error {
	token, err := os.ReadFile(n.tokenFile)
	if err != nil {
		return fmt.Errorf("read -token: %w", err)
	}
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	url := strings.TrimSuffix(n.url, "/") + path
	request, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	client := http.Client{Timeout: 30 * time.Second}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		message, _ := io.ReadAll(response.Body) // the status is useful even without a message
		return fmt.Errorf("POST %s: %s: %s", path, response.Status, bytes.TrimSpace(message))
	}
	return json.NewDecoder(response.Body).Decode(reply)
}
