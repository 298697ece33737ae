// A program that spends a tenth of a core in one function.
#include <unistd.h>

__attribute__((noinline)) void burn_in_c(void) {
	for (volatile int i = 0; i < 2000000; i++) {
	}
}

int main(void) {
	for (;;) {
		burn_in_c();
		usleep(23000);
	}
}
