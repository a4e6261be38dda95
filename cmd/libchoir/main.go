//go:build cgo

// Libchoir exposes package node/mobile as a C library. Its functions are documented in choir.h.
//
//	CGO_ENABLED=1 go build -buildmode=c-shared -o libchoir.so ./cmd/libchoir
package main

/*
#include <stdlib.h>
#include "choir.h"

// This typedef makes cgo declare string parameters as const, as choir.h does. The C compiler
// can then check that the exported functions match the header.
typedef const char choir_text;
*/
import "C"

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"unsafe"

	"choir.example/node/mobile"
)

func main() {}

var (
	nodes      sync.Map // maps a handle to its *mobile.Node
	lastHandle atomic.Uint64
)

// nodeByHandle returns the node for a handle, or nil if the handle is unknown. The methods of a nil
// node return mobile.ErrClosed.
func nodeByHandle(handle C.choir_node) *mobile.Node {
	found, _ := nodes.Load(handle)
	n, _ := found.(*mobile.Node)
	return n
}

// args holds the string arguments of a call from C.
type args = []*C.choir_text

// callWithResult calls f with Go copies of the C strings. It stores f's result or error message in
// *out and returns the matching result code.
func callWithResult(out **C.char, texts args, f func([]string) (string, error)) C.choir_result {
	text, err := callGuarded(texts, f)
	setLastCode(err)
	if err != nil {
		text = err.Error()
	}
	if out != nil {
		*out = nil
		if text != "" {
			*out = C.CString(text)
		}
	}
	switch {
	case err == nil:
		return C.CHOIR_OK
	case errors.Is(err, mobile.ErrNotEnrolled):
		return C.CHOIR_NOT_ENROLLED
	case errors.Is(err, mobile.ErrClosed):
		return C.CHOIR_CLOSED
	}
	return C.CHOIR_ERROR
}

// callGuarded calls f with Go copies of the C strings. It rejects NULL arguments, and converts a
// panic into an error so that the host program does not crash.
func callGuarded(texts args, f func([]string) (string, error)) (_ string, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("internal error in choir; please report it as a bug: %v", p)
		}
	}()
	var copies []string
	for i, text := range texts {
		if text == nil {
			return "", fmt.Errorf("string argument %d %w", i+1, errNull)
		}
		copies = append(copies, C.GoString((*C.char)(text)))
	}
	return f(copies)
}

// call is like callWithResult, for a function f that returns only an error.
func call(out **C.char, texts args, f func([]string) error) C.choir_result {
	return callWithResult(out, texts, func(s []string) (string, error) { return "", f(s) })
}

//export choir_enrol
func choir_enrol(config, token *C.choir_text, out **C.char) C.choir_result {
	return call(out, args{config, token}, func(s []string) error { return mobile.Enrol(s[0], s[1]) })
}

//export choir_open
func choir_open(config *C.choir_text, node *C.choir_node, out **C.char) C.choir_result {
	if node == nil {
		return call(out, nil,
			func([]string) error { return fmt.Errorf("the node argument %w", errNull) })
	}
	*node = 0
	return call(out, args{config}, func(s []string) error {
		n, err := mobile.Open(s[0])
		if err == nil {
			*node = C.choir_node(lastHandle.Add(1))
			nodes.Store(*node, n)
		}
		return err
	})
}

//export choir_close
func choir_close(node C.choir_node, out **C.char) C.choir_result {
	n := nodeByHandle(node)
	// Delete the handle only if it belongs to an open node. If the handle is unused, another thread
	// may be about to assign it to a new node, and deleting it could remove that node.
	if n != nil {
		defer nodes.Delete(node)
	}
	return call(out, nil, func([]string) error { return n.Close() })
}

//export choir_set_schema
func choir_set_schema(node C.choir_node, schema *C.choir_text, out **C.char) C.choir_result {
	return call(out, args{schema},
		func(s []string) error { return nodeByHandle(node).SetSchema(s[0]) })
}

//export choir_add_rows
func choir_add_rows(
	node C.choir_node, table, rows, key *C.choir_text, out **C.char,
) C.choir_result {
	return callWithResult(out, args{table, rows, key},
		func(s []string) (string, error) { return nodeByHandle(node).AddRows(s[0], s[1], s[2]) })
}

//export choir_predict
func choir_predict(node C.choir_node, model, row *C.choir_text, out **C.char) C.choir_result {
	return callWithResult(out, args{model, row},
		func(s []string) (string, error) { return nodeByHandle(node).Predict(s[0], s[1]) })
}

//export choir_infer
func choir_infer(node C.choir_node, model, request *C.choir_text, out **C.char) C.choir_result {
	return callWithResult(out, args{model, request},
		func(s []string) (string, error) { return nodeByHandle(node).Infer(s[0], s[1]) })
}

//export choir_feedback
func choir_feedback(node C.choir_node, model, feedback *C.choir_text, out **C.char) C.choir_result {
	return callWithResult(out, args{model, feedback},
		func(s []string) (string, error) { return nodeByHandle(node).Feedback(s[0], s[1]) })
}

//export choir_train_now
func choir_train_now(node C.choir_node, out **C.char) C.choir_result {
	return call(out, nil, func([]string) error { return nodeByHandle(node).TrainNow() })
}

//export choir_pause
func choir_pause(node C.choir_node, out **C.char) C.choir_result {
	return call(out, nil, func([]string) error { return nodeByHandle(node).Pause() })
}

//export choir_resume
func choir_resume(node C.choir_node, out **C.char) C.choir_result {
	return call(out, nil, func([]string) error { return nodeByHandle(node).Resume() })
}

//export choir_status
func choir_status(node C.choir_node, out **C.char) C.choir_result {
	return callWithResult(out, nil,
		func([]string) (string, error) { return nodeByHandle(node).Status() })
}

//export choir_enrol_node
func choir_enrol_node(node C.choir_node, token *C.choir_text, out **C.char) C.choir_result {
	return call(out, args{token}, func(s []string) error { return nodeByHandle(node).Enrol(s[0]) })
}

//export choir_enrolled
func choir_enrolled(node C.choir_node) C.int {
	if nodeByHandle(node).Enrolled() {
		return 1
	}
	return 0
}

//export choir_work
func choir_work(node C.choir_node, seconds C.int, out **C.char) C.choir_result {
	return callWithResult(out, nil,
		func([]string) (string, error) { return nodeByHandle(node).Work(int(seconds)) })
}

//export choir_erase
func choir_erase(node C.choir_node, out **C.char) C.choir_result {
	return call(out, nil, func([]string) error { return nodeByHandle(node).Erase() })
}

//export choir_leave
func choir_leave(node C.choir_node, out **C.char) C.choir_result {
	return call(out, nil, func([]string) error { return nodeByHandle(node).Leave() })
}

//export choir_error_code
func choir_error_code() C.choir_code { return lastCode() }

//export choir_free
func choir_free(text *C.char) { C.free(unsafe.Pointer(text)) }
