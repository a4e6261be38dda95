/* The start of the tests' program, for the host and for qemu's Cortex-M3. */
void all_rows(void);

#if __STDC_HOSTED__
/* Their macros must not meet the names of a model. */
#include <assert.h>
#include <complex.h>
#include <errno.h>
#include <iso646.h>
#include <math.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

static void print(const char *text) { fputs(text, stdout); }

int main(void) {
  all_rows();
  return 0;
}
#else
static void semihosting(int call, const void *with) {
  register int r0 __asm__("r0") = call;
  register const void *r1 __asm__("r1") = with;
  __asm__ volatile("bkpt 0xab" : "+r"(r0) : "r"(r1) : "memory");
}

static void print(const char *text) { semihosting(4, text); }

void start(void) {
  all_rows();
  semihosting(0x18, (void *)0x20026); /* exit */
}

__attribute__((section(".vectors"), used)) static const struct {
  void *stack;
  void (*reset)(void);
} vectors = {(void *)0x20010000, start};
#endif

/* Prints the bits of a number. */
static void put(double x) {
  union {
    double number;
    unsigned long long bits;
  } v;
  char text[18];
  v.number = x;
  for (int i = 0; i < 16; i++) text[i] = "0123456789abcdef"[v.bits >> (60 - 4 * i) & 15];
  text[16] = ' ';
  text[17] = 0;
  print(text);
}

static double checksum(const char *text) {
  double sum = 0;
  for (int i = 0; text[i]; i++) sum += (i + 1) * (unsigned char)text[i];
  return sum;
}

