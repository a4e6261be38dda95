package yamlfile

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"choir.example/internal/config/setting"
	"choir.example/internal/usererr"
)

// Decode decodes the YAML document b into a pointer to a struct. path is used only in error
// messages.
func Decode(path string, b []byte, into any) error {
	return decoder{path, map[string]int{}}.decode(b, into)
}

// decoder decodes the YAML nodes of one file into Go values.
type decoder struct {
	path  string
	lines map[string]int // line of each value, by its dotted key
}

func (w decoder) decode(b []byte, into any) error {
	d := yaml.NewDecoder(strings.NewReader(string(b)))
	var doc, more yaml.Node
	switch err := d.Decode(&doc); {
	case errors.Is(err, io.EOF):
		return nil // the file has only comments, so all values keep their defaults
	case err != nil:
		return syntaxError(w.path, err)
	}
	if err := d.Decode(&more); !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s:%d: a second document starts here; a file must have only one", w.path,
			max(more.Line, 1))
	}
	if len(doc.Content) != 1 {
		return nil
	}
	return w.value("", doc.Content[0], reflect.ValueOf(into).Elem())
}

// checkUTF8 returns an error unless the text is UTF-8, or UTF-16 with a byte order mark. The YAML
// parser supports both.
func checkUTF8(path string, b []byte) error {
	if utf8.Valid(b) || bytes.HasPrefix(b, []byte{0xff, 0xfe}) ||
		bytes.HasPrefix(b, []byte{0xfe, 0xff}) {
		return nil
	}
	at := 0
	for at < len(b) {
		r, n := utf8.DecodeRune(b[at:])
		if r == utf8.RuneError && n == 1 {
			break
		}
		at += n
	}
	err := fmt.Errorf("%s:%d: the file is not encoded as UTF-8",
		path, 1+bytes.Count(b[:at], []byte{'\n'}))
	return usererr.WithHint(err,
		"convert the file to UTF-8 with \"Save as\" in an editor, or with iconv -f windows-1252 -t utf-8")
}

// syntaxError formats a YAML parser error like the other errors of this package. path is empty for
// a value from the command line.
func syntaxError(path string, err error) error {
	at := (*yaml.LoadError)(nil)
	switch {
	case !errors.As(err, &at):
		return fmt.Errorf("%s: %w", path, err)
	case path == "":
		return errors.New(at.Message)
	}
	return fmt.Errorf("%s:%d: %s", path, at.Mark.Line, at.Message)
}

// fail returns an error about a YAML node. The error includes the file and line, unless the value
// came from the command line.
func (w decoder) fail(n *yaml.Node, key, format string, args ...any) error {
	if key != "" {
		format = key + ": " + format
	}
	if w.path == "" {
		return fmt.Errorf(format, args...)
	}
	return fmt.Errorf("%s:%d: "+format, append([]any{w.path, n.Line}, args...)...)
}

// DurationType is the type of fields that hold durations.
var DurationType = reflect.TypeFor[time.Duration]()

// value decodes node n into v. key is the dotted name of the value.
func (w decoder) value(key string, n *yaml.Node, v reflect.Value) error {
	w.lines[key] = n.Line
	if n.Kind == yaml.AliasNode || n.Anchor != "" {
		return w.fail(n, key, "anchors and aliases are not supported; write the value in full")
	}
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	switch {
	case v.Kind() == reflect.Struct:
		return w.mapping(key, n, v)
	case v.Kind() == reflect.Map:
		return w.stringMap(key, n, v)
	case v.Kind() == reflect.Slice:
		return w.list(key, n, v)
	case v.Kind() == reflect.Interface:
		return w.anyScalar(key, n, v)
	}
	return w.scalar(key, n, v)
}

// anyScalar decodes a YAML scalar into a value of type `any`. Like encoding/json, it produces a
// string, a float64 or a bool.
func (w decoder) anyScalar(key string, n *yaml.Node, v reflect.Value) error {
	zero, ok := map[string]any{"!!str": "", "!!int": 0.0, "!!float": 0.0, "!!bool": false}[n.Tag]
	if !ok || n.Kind != yaml.ScalarNode {
		return w.fail(n, key, "expected a string, a number, true or false, not %s", describeNode(n))
	}
	value := reflect.New(reflect.TypeOf(zero)).Elem()
	if err := w.scalar(key, n, value); err != nil {
		return err
	}
	if n.Tag == "!!int" && math.Abs(value.Float()) >= 1<<53 {
		return w.fail(n, key, "%s is too large to be stored exactly as a number; put it in quotes",
			n.Value)
	}
	v.Set(value)
	return nil
}

func (w decoder) mapping(key string, n *yaml.Node, v reflect.Value) error {
	if n.Kind != yaml.MappingNode {
		return w.fail(n, key, "expected key-value pairs, not %s", describeNode(n))
	}
	fields := Fields(v)
	seen := map[string]int{}
	for i := 0; i < len(n.Content); i += 2 {
		k, value := n.Content[i], n.Content[i+1]
		if line, duplicate := seen[k.Value]; duplicate {
			return w.fail(k, joinKeys(key, k.Value), "duplicate key, first defined on line %d", line)
		}
		seen[k.Value] = k.Line
		f := find(fields, k.Value)
		if f == nil {
			return usererr.WithHint(w.fail(k, "", "%w", &UnknownKey{k.Value, key}),
				suggestKey(k.Value, fields))
		}
		if err := w.value(joinKeys(key, k.Value), value, f.Value); err != nil {
			return err
		}
		if err := w.checkZero(joinKeys(key, k.Value), value, *f); err != nil {
			return err
		}
	}
	return nil
}

// checkZero handles an explicit 0 for a setting in which 0 means "use the default". For example, a
// user who writes "momentum: 0" does not expect to get 0.9. The 0 is marked as explicit if the
// setting supports that, and rejected otherwise. A section whose values are all zero is rejected.
func (w decoder) checkZero(key string, n *yaml.Node, f Field) error {
	switch {
	case !f.Value.IsZero() || n.Kind == yaml.MappingNode && len(n.Content) == 0:
	case f.ZeroInt:
		f.Value.SetInt(setting.ExplicitZeroInt)
	case f.ZeroValid:
		f.Value.SetFloat(setting.Negligible)
	case f.ZeroDefault == setting.NoDefault:
		f.Value.SetFloat(setting.ExplicitZero())
	case f.ZeroDefault != "":
		return w.fail(n, key, "%s", zeroError(f.ZeroDefault))
	}
	return nil
}

// zeroError returns the message that explains why an explicit 0 is rejected.
func zeroError(zeroDefault string) string {
	return fmt.Sprintf("0 is not allowed, because it would be replaced by the default, %s; omit the "+
		"key to use the default, or use a value greater than 0", zeroDefault)
}

func (w decoder) stringMap(key string, n *yaml.Node, v reflect.Value) error {
	if n.Kind != yaml.MappingNode {
		return w.fail(n, key, "expected key-value pairs, not %s", describeNode(n))
	}
	out := reflect.MakeMap(v.Type())
	for i := 0; i < len(n.Content); i += 2 {
		k := n.Content[i]
		value := reflect.New(v.Type().Elem()).Elem()
		if out.MapIndex(reflect.ValueOf(k.Value)).IsValid() {
			return w.fail(k, joinKeys(key, k.Value), "duplicate key")
		}
		if err := w.value(joinKeys(key, k.Value), n.Content[i+1], value); err != nil {
			return err
		}
		out.SetMapIndex(reflect.ValueOf(k.Value), value)
	}
	v.Set(out)
	return nil
}

func (w decoder) list(key string, n *yaml.Node, v reflect.Value) error {
	if n.Kind != yaml.SequenceNode {
		err := w.fail(n, key, "expected a list such as [a, b], not %s", describeNode(n))
		// A key without a value is null in YAML. This happens, for example, when the user removes
		// the last item of a list.
		if n.Tag == "!!null" {
			return usererr.WithHint(err, "for an empty list, remove the key")
		}
		return err
	}
	out := reflect.MakeSlice(v.Type(), 0, len(n.Content))
	for i, item := range n.Content {
		value := reflect.New(v.Type().Elem()).Elem()
		if err := w.value(fmt.Sprintf("%s[%d]", key, i), item, value); err != nil {
			return err
		}
		out = reflect.Append(out, value)
	}
	v.Set(out)
	return nil
}

// scalar decodes a string, a number, a boolean or a duration.
func (w decoder) scalar(key string, n *yaml.Node, v reflect.Value) error {
	want := typeName(v)
	if n.Kind != yaml.ScalarNode || n.Tag == "!!null" {
		return w.fail(n, key, "expected %s, not %s", want, describeNode(n))
	}
	bad := w.fail(n, key, "expected %s, not %s", want, describeNode(n))
	if unmarshaler, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		if v.CanInt() && n.Tag != "!!int" {
			return bad
		}
		if err := unmarshaler.UnmarshalText([]byte(n.Value)); err != nil {
			return w.fail(n, key, "%w", err)
		}
		return nil
	}
	switch {
	case v.Type() == DurationType:
		d, err := setting.ParseDuration(n.Value)
		if err != nil || d < 0 {
			return bad
		}
		v.SetInt(int64(d))
	case v.Kind() == reflect.String:
		// Reject unquoted values that YAML reads as another type, such as 1e3, true or 2026-01-01.
		// It is unclear whether the user meant a string.
		if n.Tag != "!!str" {
			return usererr.WithHint(bad, fmt.Sprintf("if you mean a string, put it in quotes: %q", n.Value))
		}
		v.SetString(n.Value)
	case v.Kind() == reflect.Bool:
		word := strings.ToLower(n.Value) // YAML also allows True and TRUE
		if n.Tag != "!!bool" || word != "true" && word != "false" {
			return bad
		}
		v.SetBool(word == "true")
	case v.CanInt():
		x, err := strconv.ParseInt(n.Value, 10, v.Type().Bits())
		if err != nil || n.Tag != "!!int" {
			return bad
		}
		v.SetInt(x)
	case v.CanUint():
		x, err := strconv.ParseUint(n.Value, 10, v.Type().Bits())
		if err != nil || n.Tag != "!!int" {
			return bad
		}
		v.SetUint(x)
	case v.CanFloat():
		x, err := strconv.ParseFloat(n.Value, 64)
		if err != nil || math.IsNaN(x) || math.IsInf(x, 0) || n.Tag != "!!int" && n.Tag != "!!float" {
			return bad
		}
		v.SetFloat(x)
	default:
		panic("unsupported type " + v.Type().String())
	}
	return nil
}

// typeName describes the type of v for error messages.
func typeName(v reflect.Value) string {
	switch {
	case v.Type() == DurationType:
		return "a duration such as 500ms, 30s, 2h or 90d"
	case v.Kind() == reflect.String:
		return "a string"
	case v.Kind() == reflect.Bool:
		return "true or false"
	case v.CanInt():
		return "an integer"
	case v.CanUint():
		return fmt.Sprintf("an integer from 0 to %d", uint64(math.MaxUint64)>>(64-v.Type().Bits()))
	}
	return "a number"
}

// describeNode describes a YAML value for error messages.
func describeNode(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "key-value pairs"
	case yaml.SequenceNode:
		return "a list"
	}
	if n.Tag == "!!null" {
		return "nothing"
	}
	return fmt.Sprintf("%.40q", n.Value)
}

// UnknownKey is the error for a key that is not valid in its section. Section is empty for a
// top-level key.
type UnknownKey struct{ Key, Section string }

func (e *UnknownKey) Error() string {
	if e.Section == "" {
		return fmt.Sprintf("unknown key %q", e.Key)
	}
	return fmt.Sprintf("unknown key %q in %s", e.Key, e.Section)
}

func joinKeys(parent, key string) string {
	if parent == "" {
		return key
	}
	return parent + "." + key
}
