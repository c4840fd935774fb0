/*
 * An LD_PRELOAD library that intercepts I/O on the files whose paths start with WATCHED_PATH.
 * With WRITES_JOURNAL, each write and sync is appended to that file: three 64-bit numbers (kind, position, length), then the bytes.
 * With SHORT_READS_SEED, reads of more than a sector return short.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

enum { WRITTEN = 1, WRITTEN_THROUGH = 2, SYNCED = 3, SECTOR_BYTES = 512 };

static int is_watched(int file) {
  const char *watched = getenv("WATCHED_PATH");
  char link[64], path[4096];
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  ssize_t length = readlink(link, path, sizeof path - 1);
  if (watched == NULL || length < 0) return 0;
  path[length] = 0;
  return strncmp(path, watched, strlen(watched)) == 0 && strstr(path, "db-lock") == NULL;
}

static void note(int file, int64_t kind, int64_t position, const void *bytes, int64_t length) {
  const char *path = getenv("WRITES_JOURNAL");
  if (path == NULL || length < 0 || !is_watched(file)) return;
  if (kind == WRITTEN && (fcntl(file, F_GETFL) & O_DSYNC) != 0) kind = WRITTEN_THROUGH;
  int64_t head[] = {kind, position, length};
  struct iovec parts[] = {{head, sizeof head}, {(void *)bytes, (size_t)length}};
  int journal = open(path, O_WRONLY | O_APPEND | O_CREAT, 0600);
  if (NEXT(writev)(journal, parts, 2) < 0) abort();
  close(journal);
}

static ssize_t note_parts(int file, int64_t position, const struct iovec *parts, ssize_t written) {
  for (ssize_t left = written; left > 0; parts++) {
    ssize_t length = (ssize_t)parts->iov_len < left ? (ssize_t)parts->iov_len : left;
    note(file, WRITTEN, position + written - left, parts->iov_base, length);
    left -= length;
  }
  return written;
}

static size_t shortened(int file, size_t length) {
  static unsigned reads;
  const char *seed = getenv("SHORT_READS_SEED");
  if (seed == NULL || length <= SECTOR_BYTES || !is_watched(file)) return length;
  unsigned state = (unsigned)atoi(seed) * 1000003u + __sync_fetch_and_add(&reads, 1);
  return 1 + (size_t)rand_r(&state) % (length - 1);
}

#define POSITIONED(suffix, offset_type)                                                        \
  ssize_t pread##suffix(int file, void *bytes, size_t length, offset_type position) {          \
    return NEXT(pread##suffix)(file, bytes, shortened(file, length), position);                \
  }                                                                                            \
  ssize_t pwrite##suffix(int file, const void *bytes, size_t length, offset_type position) {   \
    ssize_t written = NEXT(pwrite##suffix)(file, bytes, length, position);                     \
    note(file, WRITTEN, position, bytes, written);                                             \
    return written;                                                                            \
  }                                                                                            \
  ssize_t pwritev##suffix(int file, const struct iovec *parts, int count, offset_type at) {    \
    return note_parts(file, at, parts, NEXT(pwritev##suffix)(file, parts, count, at));         \
  }
POSITIONED(, off_t)
POSITIONED(64, off64_t)

ssize_t writev(int file, const struct iovec *parts, int count) {
  if (!is_watched(file)) return NEXT(writev)(file, parts, count);
  off_t position = lseek(file, 0, SEEK_CUR);
  return note_parts(file, position, parts, NEXT(writev)(file, parts, count));
}

#define SYNC(name)                                                                             \
  int name(int file) {                                                                         \
    int result = NEXT(name)(file);                                                             \
    note(file, SYNCED, 0, NULL, 0);                                                            \
    return result;                                                                             \
  }
SYNC(fdatasync)
SYNC(fsync)
