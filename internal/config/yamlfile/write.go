package yamlfile

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/mechanism"

	"go.yaml.in/yaml/v4"
)

// Encode returns a struct as YAML that Read accepts. It omits zero values, which select the
// defaults.
func Encode(of any) ([]byte, error) {
	n := nodeOf(reflect.ValueOf(of))
	if n == nil {
		return nil, nil
	}
	b, err := yaml.Dump(n, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
	if err != nil {
		return nil, fmt.Errorf("write YAML: %w", err)
	}
	return b, nil
}

// Inline returns a value as single-line YAML, for use as a list item.
func Inline(value any) (string, error) {
	n := itemNode(reflect.ValueOf(value))
	n.Style |= yaml.FlowStyle
	if text, is := value.(string); is && strings.ContainsAny(text, "\r\n") {
		n.Style = yaml.DoubleQuotedStyle
	}
	b, err := yaml.Marshal(n)
	return strings.TrimSpace(string(b)), err
}

// nodeOf returns the YAML node for a value, or nil for a zero value.
func nodeOf(v reflect.Value) *yaml.Node {
	if v.IsZero() {
		return nil
	}
	switch {
	case v.Kind() == reflect.Struct:
		return nodeOfFields(v)
	case v.Kind() == reflect.Slice:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		if v.Type().Elem().Kind() != reflect.Struct {
			n.Style = yaml.FlowStyle
		}
		for i := range v.Len() {
			n.Content = append(n.Content, itemNode(v.Index(i)))
		}
		return n
	case v.Kind() == reflect.Map:
		return nodeOfMap(v)
	case v.Kind() == reflect.Interface, v.Kind() == reflect.Pointer:
		return itemNode(v.Elem())
	case v.Type() == DurationType:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: time.Duration(v.Int()).String()}
	case v.Kind() == reflect.String:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: v.String()}
	case v.Kind() == reflect.Bool:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: "true"}
	case v.Type() == reflect.TypeFor[mechanism.Colluders]():
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: fmt.Sprint(v.Interface())}
	case v.CanInt():
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: strconv.FormatInt(v.Int(), 10)}
	case v.CanUint():
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: strconv.FormatUint(v.Uint(), 10)}
	case v.CanFloat():
		form := byte('g')
		if x := v.Float(); x == math.Trunc(x) && math.Abs(x) < 1e15 { // write 1000000, not 1e+06
			form = 'f'
		}
		return &yaml.Node{Kind: yaml.ScalarNode, Value: strconv.FormatFloat(v.Float(), form, -1, 64)}
	}
	panic("unsupported type " + v.Type().String())
}

// itemNode returns the YAML node for an item of a list. It returns a node even for a zero value,
// because list items, unlike keys, cannot be omitted.
func itemNode(v reflect.Value) *yaml.Node {
	if n := nodeOf(v); n != nil {
		return n
	}
	switch v.Kind() {
	case reflect.Struct:
		return &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
	case reflect.Slice:
		return &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	case reflect.String:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.DoubleQuotedStyle}
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(v.Interface())}
}

func nodeOfMap(v reflect.Value) *yaml.Node {
	n, keys := &yaml.Node{Kind: yaml.MappingNode}, v.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int { return cmp.Compare(a.String(), b.String()) })
	for _, k := range keys {
		n.Content = append(n.Content, itemNode(k), itemNode(v.MapIndex(k)))
	}
	return n
}

func nodeOfFields(v reflect.Value) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, f := range Fields(v) {
		value := nodeOf(f.Value)
		if f.ZeroDefault == setting.NoDefault && setting.IsExplicitZero(f.Value.Float()) ||
			f.ZeroValid && f.Value.Float() == setting.Negligible ||
			f.ZeroInt && f.Value.Int() == setting.ExplicitZeroInt {
			value = &yaml.Node{Kind: yaml.ScalarNode, Value: "0"}
		}
		if value != nil {
			n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: f.Key},
				value)
		}
	}
	if len(n.Content) == 0 {
		return nil
	}
	return n
}
