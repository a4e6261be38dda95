// The only NDK header that gobind's JNI code includes. On the desktop, it logs to standard error.
#include <stdio.h>

#define __android_log_print(priority, tag, ...) (fprintf(stderr, __VA_ARGS__), fputc('\n', stderr))
