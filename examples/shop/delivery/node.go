package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"
)

// predictMinutes requests the travel times between all zones in one batch. The trips start in the
// middle of the hour.
func predictMinutes(url string, zones []string, miles matrix, hour time.Time) (matrix, error) {
	var pickups, dropoffs, starts, distances []any
	for from, to := range pairs(len(zones)) {
		pickups = append(pickups, zones[from])
		dropoffs = append(dropoffs, zones[to])
		starts = append(starts, hour.Add(30*time.Minute).Format(timeLayout))
		distances = append(distances, miles[from][to])
	}
	values, err := infer(url,
		tensor("pickup", "BYTES", pickups), tensor("dropoff", "BYTES", dropoffs),
		tensor("start", "BYTES", starts), tensor("miles", "FP64", distances))
	if err != nil {
		return nil, fmt.Errorf("predict travel times: %w", err)
	}
	minutes := newMatrix(len(zones))
	for from, to := range pairs(len(zones)) {
		minutes[from][to], values = values[0], values[1:]
	}
	return minutes, nil
}

func tensor(name, datatype string, data []any) any {
	return map[string]any{"name": name, "datatype": datatype, "shape": []int{len(data)}, "data": data}
}

// infer returns the model's output "value", which has one number per row.
func infer(url string, inputs ...any) ([]float64, error) {
	body, err := json.Marshal(map[string]any{"inputs": inputs,
		"outputs": []map[string]string{{"name": "value"}}})
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: 30 * time.Second}
	response, err := client.Post(strings.TrimSuffix(url, "/")+"/v2/models/delivery/infer",
		"application/json", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var reply struct {
		Error      string
		Parameters struct{ Warnings any }
		Outputs    []struct{ Data []float64 }
	}
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil {
		return nil, fmt.Errorf("%s: %w", response.Status, err)
	}
	if len(reply.Outputs) == 0 {
		return nil, fmt.Errorf("%s: %s", response.Status, reply.Error)
	}
	if reply.Parameters.Warnings != nil {
		fmt.Fprintln(os.Stderr, "delivery: warning:", reply.Parameters.Warnings)
	}
	return reply.Outputs[0].Data, nil
}
