package predictcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model/task"
)

// loggingNode returns a command for a node with a prediction log, which predicts each row's km.
// It counts the rows that arrive with their ids.
func loggingNode(t *testing.T, refuses bool, logged *atomic.Int64) *Command {
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "days", Ignore: []string{"id", "note"},
		Columns: []schemas.Column{{Name: "km", Kind: schemas.Numeric, Max: 1e6},
			{Name: "days", Kind: schemas.Numeric, Max: 1e6}}}
	s.Complete()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodGet:
			_ = json.NewEncoder(w).Encode(scoring.Model{Name: "days", Schema: s, Logs: true,
				Identifiers: []schemas.Column{{Name: "id", Kind: schemas.Numeric, Max: 1e6}}})
		case strings.HasSuffix(r.URL.Path, "/skew") && refuses:
			http.Error(w, "refused", http.StatusBadRequest)
		case strings.HasSuffix(r.URL.Path, "/skew"):
			fmt.Fprint(w, "{}")
		default:
			body, _ := io.ReadAll(r.Body)
			q, values, _ := scoring.DecodeRequest(body)
			rows, _ := scoring.DecodeRows(values, s)
			logged.Add(int64(len(q.Identifiers["id"])))
			value := task.Tensor{Name: "value"}
			for _, row := range rows {
				value.Numbers = append(value.Numbers, row[0])
			}
			_, _ = w.Write(scoring.Predictions{Outputs: []task.Tensor{value}}.Encode())
		}
	}))
	t.Cleanup(node.Close)
	c := &Command{Name: "days"}
	c.URL = node.URL
	return c
}

func TestAFileIsLoggedOnlyAfterItsCheck(t *testing.T) {
	const rows = 1200
	note := strings.Repeat("x", 5*maxHeldBytes/4/rows)
	var file, want bytes.Buffer
	file.WriteString("id,km,note\n")
	want.WriteString("id,km,note,value,error\n")
	for i := range rows {
		fmt.Fprintf(&file, "%d,%[1]d,%s\n", i, note)
		fmt.Fprintf(&want, "%d,%[1]d,%s,%[1]d,\n", i, note)
	}
	path := filepath.Join(t.TempDir(), "open.csv")
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, refuses := range []bool{true, false} {
		var logged atomic.Int64
		var out bytes.Buffer
		terminal := &cli.Terminal{Out: &out, Err: io.Discard}
		err := loggingNode(t, refuses, &logged).scoreFile(t.Context(), terminal, path)
		if refuses && (err == nil || logged.Load() > 0 || out.Len() > 0) ||
			!refuses && (err != nil || logged.Load() != rows || !bytes.Equal(out.Bytes(), want.Bytes())) {
			t.Errorf("refused %t: %v; %d rows logged; output %.60q", refuses, err, logged.Load(), &out)
		}
	}
}

func TestSpilledBatchesKeepTheirRoutes(t *testing.T) {
	r := &shopRouter{}
	north := r.add(&route{node: "north"})
	south := r.add(&route{node: "south"})
	held := heldBatches{from: &batcher{router: r}, bytes: maxHeldBytes}
	if err := held.add(batch{routes: []*route{south, north}}); err != nil {
		t.Fatal(err)
	}
	var got []*route
	err := held.release(func(b batch) error {
		got = b.routes
		return nil
	})
	if err != nil || len(held.inMemory) > 0 || len(got) != 2 || got[0] != south || got[1] != north {
		t.Errorf("got %v, %v", got, err)
	}
}
