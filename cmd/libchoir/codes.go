//go:build cgo

package main

/*
#include "choir.h"

// A call from C stays on its thread while it runs Go code.
static _Thread_local choir_code last_code;
static void set_last_code(choir_code code) { last_code = code; }
static choir_code get_last_code(void) { return last_code; }
*/
import "C"

import (
	"errors"

	"choir.example/node/mobile"
)

var errNull = errors.New("is NULL")

var codes = map[string]C.choir_code{
	"":                     C.CHOIR_CODE_NONE,
	mobile.CodeInternal:    C.CHOIR_CODE_INTERNAL,
	mobile.CodeNotEnrolled: C.CHOIR_CODE_NOT_ENROLLED,
	mobile.CodeClosed:      C.CHOIR_CODE_CLOSED,
	mobile.CodeInvalid:     C.CHOIR_CODE_INVALID,
	mobile.CodeOffline:     C.CHOIR_CODE_OFFLINE,
	mobile.CodeToken:       C.CHOIR_CODE_TOKEN,
	mobile.CodeRevoked:     C.CHOIR_CODE_REVOKED,
	mobile.CodeWrongKey:    C.CHOIR_CODE_WRONG_KEY,
	mobile.CodeNoModel:     C.CHOIR_CODE_NO_MODEL,
}

// setLastCode records the outcome of the calling thread's call.
func setLastCode(err error) {
	code := mobile.ErrorCode(err)
	if errors.Is(err, errNull) {
		code = mobile.CodeInvalid
	}
	C.set_last_code(codes[code])
}

func lastCode() C.choir_code { return C.get_last_code() }
