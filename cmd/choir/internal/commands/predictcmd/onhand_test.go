package predictcmd

import (
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
)

// onHandOf reads a file for some shops, and returns the first one's quantities of some items.
func onHandOf(t *testing.T, by, content string, shops int, items ...string) string {
	s := &schemas.Schema{Name: "sales", Unit: "line", Label: "quantity", Grow: true, FoldIDs: true,
		History: &schemas.History{By: []string{by}, Horizon: "3d", Step: "1d", Totals: true},
		Columns: []schemas.Column{{Name: "at", Kind: schemas.Time},
			{Name: "quantity", Kind: schemas.Numeric, Max: 9}}}
	if by == "item" {
		s.Columns = append(s.Columns,
			schemas.Column{Name: by, Entity: true, Aliases: []string{"SKU"}})
	}
	s.Complete()
	s = scoring.WithTableOptions(s.WithoutKeys(), s)
	c := Command{OnHand: filepath.Join(t.TempDir(), "shelf.csv")}
	c.URL = "http://node.invalid" // only the file is read
	if err := os.WriteFile(c.OnHand, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	var requests []*forecastRequest
	for range shops {
		requests = append(requests,
			&forecastRequest{Command: c, served: &scorer{Model: scoring.Model{Schema: s}}})
	}
	terminal := &cli.Terminal{Out: io.Discard, Err: io.Discard}
	if err := c.readOnHand(t.Context(), terminal, requests); err != nil {
		return err.Error()
	}
	var got []float64
	for _, item := range items {
		got = append(got, requests[0].onHand.of(s, map[string]string{"item": item}))
	}
	return fmt.Sprint(got)
}

func TestFilesOfStockOnHand(t *testing.T) {
	for _, c := range []struct{ content, want string }{
		{"item,on_hand\ntea,3\n77,1200\n", "[3 1200]"},
		{"item,quantity\ntea,3\n77.0,1200\nother,1\n", "[3 1200]"},
		{"\ufeffSKU;Name;Bestand\r\n tea ;Tee;2,5\r\n77;7up;1200\r\n", "[2.5 1200]"},
		{"Item,price,On Hand,\ntea,9.5,3,\n77,2,-1,\n", "[3 -1]"},
		{"Stock report\n\nitem,counted,stock\ntea,2025-03-01,3\n77,2025-03-01,4\n", "[3 4]"},
		{"item,stock\ntea,3\n77,4\njam,5\nTotal,12\n", "[3 4]"},
		{"item,stock\ntea,3\n77,4\n,7\n", "[3 4]"},
		{"item,stock\ntea,\"1,200.5\"\n77,4\n", "[1200.5 4]"},
		{`{"item": "tea", "left": 3}` + "\n" + `{"item": 77, "left": 4}`, "[3 4]"},
		{`[{"item": "tea", "left": 3}, {"item": 77, "left": null}]`, "[3 NaN]"},
		{"item,stock\ntea,\njam,3\n", "[NaN NaN]"},
		{"item,stock\ntea,\"1,200\"\n77,4\n", "shelf.csv:2"},
		{"item;stock\ntea;1.200\n77;4\n", "exactly three digits"},
		{"item,on_hand\ntea,many\n", "shelf.csv:2"},
		{"item,stock\ntea,3\njam,1\ntea,3\n", `shelf.csv:4: item "tea" is already on line 2`},
		{"item,price,stock\ntea,9,3\n", "several columns of numbers (price, stock)"},
		{"item,price,stock\ntea,9,3 pcs\n", "several columns of numbers"},
		{"item,stock\ntea,3\n77,many\njam,1\nrye,2\n", "shelf.csv:3"},
		{"item,count,price\ntea,,9\n", "several columns of numbers (count, price)"},
		{"shop,item,on_hand\nsouth,tea,3\n", "the name of this node is unknown"},
		{"item,name\ntea,Tea\n", "no column of quantities"},
		{"product,on_hand\ntea,3\n", "needs the columns item, on_hand"},
		{"product,stock\ntea,3\n", "needs the columns item, on_hand"},
		{"item,on_hand\n", "has no rows"},
		{"node,item,on_hand\nsouth,tea,3\n", "the name of this node is unknown"},
	} {
		if got := onHandOf(t, "item", c.content, 1, "tea", "77"); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.content, got, c.want)
		}
	}
}

func TestShopsDoNotShareStock(t *testing.T) {
	got := onHandOf(t, "item", "item,on_hand\ntea,3\n", 2, "tea")
	if !strings.Contains(got, "shelf.csv:2: the row names no shop") {
		t.Error(got)
	}
}

func TestStockOnHandOfAWholeShop(t *testing.T) {
	if got := onHandOf(t, schemas.NodeEntity, "on_hand\n12\n", 1, ""); got != "[12]" {
		t.Error(got)
	}
}

func TestOrders(t *testing.T) {
	for _, c := range []struct {
		stock  *float32
		onHand float64
		asIs   bool
		want   string
	}{
		{new(float32(10.3)), 10.1, false, "[10.1 0.2]"},
		{new(float32(4)), 9, false, "[9 0]"},
		{new(float32(4)), -2, false, "[-2 6]"},
		{new(float32(4)), math.NaN(), false, "[<nil> <nil>]"},
		{new(float32(4)), math.NaN(), true, "[0 4]"},
		{nil, 3, false, "[3 <nil>]"},
	} {
		var command Command
		command.AsIs = c.asIs
		if got := fmt.Sprint(command.orderCells(c.stock, c.onHand)); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
