// Before `main`, waits for a sleeping thread in a loop that counts its rounds, and prints the count.
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

static volatile int is_ready;

static void *get_ready(void *unused) {
    usleep(1000);
    is_ready = 1;
    return unused;
}

__attribute__((constructor)) static void wait_until_ready(void) {
    pthread_t thread;
    pthread_create(&thread, NULL, get_ready, NULL);
    unsigned long rounds = 0;
    while (!is_ready) rounds++;
    fprintf(stderr, "%lu rounds\n", rounds);
}
