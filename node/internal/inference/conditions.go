package inference

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/productfile"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/encoding/jsonvalue"
)

// Names of the parameters that filter by the catalogue.
const (
	onlyParameter = "only"
	notParameter  = "not"
)

// maxFilterValues limits the values in each of the two parameters.
const maxFilterValues = 256

// maxFilterBytes limits a parameter that is sent as one string.
const maxFilterBytes = 2 * maxFilterValues * productfile.MaxText

// parseConditions parses the decoded values of both parameters, which may be nil.
func parseConditions(only, not any) ([]catalogue.Condition, error) {
	required := conditionList{}
	if err := required.read(only); err != nil {
		return nil, fmt.Errorf("parameter %s: %w", onlyParameter, err)
	}
	refused := conditionList{not: true}
	if err := refused.read(not); err != nil {
		return nil, fmt.Errorf("parameter %s: %w", notParameter, err)
	}
	return append(required.conditions, refused.conditions...), nil
}

// conditionList collects one parameter's values by attribute.
type conditionList struct {
	not        bool
	conditions []catalogue.Condition
	values     int
}

var errConditionForm = errors.New(`expected "attribute=value", a list of those, or an object ` +
	`such as {"category": ["vases", "bowls"]}`)

func (l *conditionList) read(parameter any) error {
	switch v := parameter.(type) {
	case nil:
		return nil
	case string:
		return l.readText(strings.TrimSpace(v))
	case []any:
		for _, element := range v {
			text, _ := element.(string)
			if err := l.readPair(text); err != nil {
				return err
			}
		}
		return nil
	case map[string]any:
		for _, attribute := range slices.Sorted(maps.Keys(v)) {
			if err := l.readValues(attribute, v[attribute]); err != nil {
				return err
			}
		}
		return nil
	}
	return errConditionForm
}

// readText reads one pair, or JSON in a string, which is how gRPC carries lists.
func (l *conditionList) readText(text string) error {
	switch {
	case len(text) > maxFilterBytes:
		return fmt.Errorf("the text has %d bytes; expected at most %d", len(text), maxFilterBytes)
	case !strings.HasPrefix(text, "[") && !strings.HasPrefix(text, "{"):
		return l.readPair(text)
	case !json.Valid([]byte(text)):
		return errConditionForm
	}
	decoded, err := jsonvalue.Value([]byte(text))
	if err != nil {
		return err
	}
	return l.read(decoded)
}

func (l *conditionList) readPair(text string) error {
	attribute, value, found := strings.Cut(text, "=")
	if !found {
		return errConditionForm
	}
	return l.add(attribute, value)
}

func (l *conditionList) readValues(attribute string, values any) error {
	list, isList := values.([]any)
	if !isList {
		list = []any{values}
	}
	if len(list) == 0 && !l.not { // it could mean all items, or none
		return l.add(attribute, "")
	}
	for _, value := range list {
		switch value.(type) {
		case []any, map[string]any:
			return errConditionForm
		}
		if err := l.add(attribute, parse.CellText(value)); err != nil {
			return err
		}
	}
	return nil
}

func (l *conditionList) add(attribute, value string) error {
	if l.values++; l.values > maxFilterValues {
		return fmt.Errorf("expected at most %d values", maxFilterValues)
	}
	if err := errors.Join(productfile.CheckText(attribute), productfile.CheckText(value)); err != nil {
		return err
	}
	attribute = productfile.AttributeName(attribute)
	value = productfile.Value(value)
	if value == "" {
		return fmt.Errorf("attribute %.40q has no value", attribute)
	}
	at := slices.IndexFunc(l.conditions,
		func(c catalogue.Condition) bool { return c.Attribute == attribute })
	if at < 0 {
		at = len(l.conditions)
		l.conditions = append(l.conditions, catalogue.Condition{Attribute: attribute, Not: l.not})
	}
	l.conditions[at].Values = append(l.conditions[at].Values, value)
	return nil
}
