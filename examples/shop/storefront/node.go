package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// node is a client of a choir node's HTTP API. The token must never reach a browser.
type node struct{ url, token string }

type object = map[string]any

// inputs holds the "session", "query" or "history" of a request.
type inputs = map[string]string

// An event is a row of schema.yaml. It has no time, so the node uses its own clock.
type event struct {
	Session string `json:"session"`
	Action  string `json:"action"`
	Product string `json:"product,omitempty"`
	Query   string `json:"query,omitempty"`
}

// store adds an event to the node's table. The next recommendation reflects it.
func (n node) store(e event) error {
	return n.post("/v2/tables/events/rows", []event{e}, &struct{}{})
}

// setCatalogue tells the node each product's title and collection, so that requests can filter by
// collection. The catalogue stays on the node.
func (n node) setCatalogue(products []*product) error {
	var rows []object
	for _, p := range products {
		rows = append(rows, object{"id": p.ID, "title": p.Name, "collection": p.Collection})
	}
	return n.post("/v2/tables/events/catalogue?replace", rows, &struct{}{})
}

// recommend returns product ids, best first.
func (n node) recommend(given inputs, parameters object) ([]string, error) {
	var tensors []object
	for name, value := range given {
		tensors = append(tensors,
			object{"name": name, "datatype": "BYTES", "shape": []int{1}, "data": []string{value}})
	}
	var reply struct{ Outputs [1]struct{ Data []string } }
	err := n.post("/v2/models/browse/infer", object{"inputs": tensors, "parameters": parameters,
		"outputs": []object{{"name": "items"}}}, &reply)
	return reply.Outputs[0].Data, err
}

func (n node) post(path string, body, reply any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequest(http.MethodPost, n.url+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+n.token)
	request.Header.Set("Idempotency-Key", rand.Text()) // a second view of a product is not a retry
	response, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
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
