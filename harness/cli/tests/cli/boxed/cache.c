/* A register behind a cache that no write invalidates. With MISTAKE=crash a read of a stale value
   follows a null pointer. Each connection has a thread. */

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static long stored = -1, cached = -1, *nowhere;

static void answer(int client, long value) {
    char body[32];
    int length = sprintf(body, "%ld", value), status = value < 0 ? 404 : 200;
    dprintf(client, "HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s", status, length, body);
}

static long look_up(const char *mistake) {
    if (cached < 0) cached = stored;
    return mistake && cached != stored ? *nowhere : cached;
}

static void store(long value) {
    fprintf(stderr, "storing %ld\n", value);
    FILE *file = fopen("values", "a");
    fprintf(file, "saved %ld\n", value);
    fclose(file);
    stored = value;
}

static void *serve(void *client) {
    char request[1024];
    for (long length; (length = read((long)client, request, sizeof request - 1)) > 0;) {
        request[length] = 0;
        char *value = strchr(request, '?');
        if (value) store(atol(value + 1));
        answer((long)client, value ? 999999 : look_up(getenv("MISTAKE")));
    }
    close((long)client);
    return NULL;
}

int main(int count, char **words) {
    struct sockaddr_in address = {AF_INET, htons(atoi(words[1])), {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (chdir(words[2]) || bind(listener, (void *)&address, sizeof address)) return 1;
    listen(listener, 16);
    for (pthread_t thread;;)
        pthread_create(&thread, NULL, serve, (void *)(long)accept(listener, NULL, NULL));
}
