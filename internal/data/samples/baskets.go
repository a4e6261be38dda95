package samples

import (
	"fmt"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
)

// Baskets returns the purchase log of every fourth customer of p's shop, and each row's customer.
// Unlike p, it has repeat purchases, and its column "order" holds Unix times. The rows' histories
// are empty. Each line of the embedded file is an order: its customer, its time and its items.
func Baskets(p *Purchases) (s *schemas.Schema, rows []schemas.Row, customers []int, err error) {
	lines, err := unpackTable("purchases/baskets.txt.gz")
	if err != nil {
		return nil, nil, nil, err
	}
	s = p.Schema(20)
	s.Baskets = true
	for line := range strings.Lines(string(lines)) {
		var numbers []float64
		for field := range strings.FieldsSeq(line) {
			n, err := strconv.ParseFloat(field, 64)
			if err != nil {
				return nil, nil, nil, fmt.Errorf("read baskets: %w", err)
			}
			numbers = append(numbers, n)
		}
		for _, item := range numbers[2:] {
			row := make(schemas.Row, s.Values())
			row[0], row[1], row[2] = numbers[0], numbers[1], item
			rows, customers = append(rows, row), append(customers, int(numbers[0]))
		}
	}
	return s, rows, customers, nil
}
