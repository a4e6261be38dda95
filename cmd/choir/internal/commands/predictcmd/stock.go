package predictcmd

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"

	"choir.example/internal/predict/scoring"
	"choir.example/internal/usererr"
)

// checkStockFlags validates --cover and --on-hand.
func (c *Command) checkStockFlags() error {
	if c.Cover == nil {
		if c.OnHand != "" {
			return usererr.Usage("--on-hand needs --cover",
				"add the probability that the stock lasts, as in --cover 0.9")
		}
		return nil
	}
	if _, err := scoring.ParseCover(*c.Cover); err != nil {
		return usererr.Usage("--cover "+err.Error(), "")
	}
	if c.Shared {
		return usererr.Usage("--cover needs the errors of the node's mix", "omit --shared")
	}
	if c.OnHand == "-" && slices.Contains(c.Values, "-") {
		return usererr.Usage("standard input cannot hold both the plans and the stock on hand",
			"pass a file for one of them")
	}
	return nil
}

// stockLayout has one row for each series, with the stock that covers all steps.
func (c *Command) stockLayout() forecastLayout {
	columns := []string{"first", "last", "expected", "stock"}
	if c.OnHand != "" {
		columns = append(columns, onHandColumn, "order")
	}
	return forecastLayout{columns: columns, rows: func(f *nodeForecast, s scoring.Series) [][]any {
		row := []any{f.Steps[0], f.Steps[len(f.Steps)-1], numberOf(s.Expected), numberOf(s.Stock)}
		if c.OnHand != "" {
			row = append(row, c.orderCells(s.Stock, f.onHand.of(f.schema, s.ID))...)
		}
		return [][]any{row}
	}}
}

// orderCells returns the stock on hand and the quantity to order. An unknown one is nil.
func (c *Command) orderCells(stock *float32, onHand float64) []any {
	if math.IsNaN(onHand) {
		if !c.AsIs {
			return []any{nil, nil}
		}
		onHand = 0
	}
	if stock == nil {
		return []any{decimal(onHand), nil}
	}
	printed, _ := numberOf(stock).(json.Number).Float64() // so that the columns add up
	return []any{decimal(onHand), decimal(max(printed-onHand, 0))}
}

// decimal formats a quantity without the rounding errors of binary fractions.
func decimal(x float64) json.Number {
	return json.Number(strconv.FormatFloat(math.Round(x*1e8)/1e8, 'f', -1, 64))
}
