package report

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"choir.example/internal/data/filedigest"
	"choir.example/simulate"
)

// maxPartDescription is the maximum length in bytes of a custom component's description. A longer
// description is replaced by its digest.
const maxPartDescription = 60

// addCustomParts adds an experiment's custom components (simulate.Own) to its settings, each
// described by its type and fields.
func addCustomParts(own simulate.Own, values map[string]string) {
	for key, part := range map[string]any{"own.strategy": own.Strategy, "own.rule": own.Rule,
		"own.partition": own.Partition, "own.attack": own.Attack} {
		if part == nil {
			continue
		}
		text := describe(reflect.ValueOf(&part).Elem(), map[visitedRef]bool{})
		if len(text) > maxPartDescription {
			text = fmt.Sprintf("%T@%.8s", part, filedigest.Bytes([]byte(text)))
		}
		values[key] = text
	}
}

// visitedRef identifies a pointer, map or slice that is currently being formatted. The describe
// function uses it to detect cyclic data structures.
type visitedRef struct {
	address uintptr
	of      reflect.Type
}

// describe formats a value, including its unexported fields. Unlike fmt, it prints no addresses,
// which differ between equal values, and calls no String method, which may omit fields.
func describe(v reflect.Value, visiting map[visitedRef]bool) string {
	switch v.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice:
		at := visitedRef{v.Pointer(), v.Type()}
		if visiting[at] {
			return "cycle"
		}
		visiting[at] = true
		defer delete(visiting, at)
	}
	var items []string
	switch v.Kind() {
	case reflect.Invalid:
		return "nil"
	case reflect.Pointer:
		return describe(v.Elem(), visiting)
	case reflect.Interface:
		if v.IsNil() {
			return "nil"
		}
		text := describe(v.Elem(), visiting)
		if !strings.HasPrefix(text, "{") {
			text = "(" + text + ")"
		}
		return strings.TrimLeft(v.Elem().Type().String(), "*") + text
	case reflect.Struct:
		for i := range v.NumField() {
			items = append(items, v.Type().Field(i).Name+":"+describe(v.Field(i), visiting))
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			items = append(items, describe(v.Index(i), visiting))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			items = append(items, describe(key, visiting)+":"+describe(value, visiting))
		}
		slices.Sort(items)
	case reflect.Func:
		return runtime.FuncForPC(v.Pointer()).Name()
	case reflect.Chan, reflect.UnsafePointer:
		return v.Type().String()
	case reflect.String:
		return fmt.Sprintf("%q", v.String())
	default: // Format all other values with %#v, which ignores any String method.
		return fmt.Sprintf("%#v", v)
	}
	return "{" + strings.Join(items, ",") + "}"
}
