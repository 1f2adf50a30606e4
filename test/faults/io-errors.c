// Preloaded into a node, this fails calls with EIO while a file of their name lies in the directory $FAULTS.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/stat.h>
#include <unistd.h>

static int fails(const char *name) {
  char path[4096];
  snprintf(path, sizeof path, "%s/%s", getenv("FAULTS"), name);
  if (access(path, F_OK) != 0) return 0;
  errno = EIO;
  return 1;
}

// A sync waits while `hang` is there, and shows that by creating `hanging`.
int fsync(int fd) {
  char path[4096];
  snprintf(path, sizeof path, "%s/hanging", getenv("FAULTS"));
  if (fails("hang")) close(creat(path, 0600));
  while (fails("hang")) usleep(5000);
  return fails("sync") ? -1 : syscall(SYS_fsync, fd);
}

int fdatasync(int fd) { return fsync(fd); }

// A bad sector is named by inode and offset.
ssize_t pread64(int fd, void *bytes, size_t count, off64_t offset) {
  char name[64];
  struct stat file;
  if (fstat(fd, &file) != 0) return -1;
  snprintf(name, sizeof name, "read-%llu-%lld", (unsigned long long)file.st_ino, (long long)offset);
  return fails(name) ? -1 : syscall(SYS_pread64, fd, bytes, count, offset);
}

ssize_t pread(int fd, void *bytes, size_t count, off_t offset) {
  return pread64(fd, bytes, count, offset);
}
