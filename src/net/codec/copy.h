/* SPDX-License-Identifier: Apache-2.0 */
/* Compression of a vector that changes a little at a time, such as parameters.
 * Sender and receiver keep the same copy of it.  The sender encodes (vector -
 * copy), and both add what is decoded to the copy.  What a codec leaves out is
 * part of the next difference, so nothing is lost for good, and each message
 * may have another codec (EF21: Richtarik et al., NeurIPS 2021).
 *
 * The exact parts of a codec travel as their values, and the gaps between its
 * parts never change.  Both ends work on the range [first, first + n) of the
 * codec's vector, and all pointers to floats point at its first number. */
#ifndef EBSP_NET_CODEC_COPY_H
#define EBSP_NET_CODEC_COPY_H

#include "net/codec/codec.h"

/* The most bytes of a message. */
size_t copy_bound(const struct codec *c, size_t first, size_t n);

/* ---- the sender ---- */

/* What a receiver has, and the message that brings it there.  Receivers that
 * got the same messages share one of these, so it is encoded once. */
struct copy {
    float *v;
    uint8_t *message;
    size_t n_bytes; /* of the message; 0: the receiver needs all of v */

    /* The rest is private. */
    size_t refs, cap;
    uint64_t id, parent;       /* from 1; the parent of exact numbers is 0 */
    uint64_t version;          /* of the vector that it has followed */
    const struct codec *codec; /* of the message */
    struct copy *next, **link; /* among the sender's copies */
};

/* One sender serves any number of receivers, on one thread. */
struct copy_sender;
struct copy_sender *copy_sender_new(size_t first, size_t n, struct err *err);
/* Copies that still have references stay valid. */
void copy_sender_free(struct copy_sender *s);

/* Replaces *copy, the reference of one receiver, by what that receiver has
 * after the next message.  If *copy or the codec is NULL, that is v itself.
 * Equal versions must have equal vectors.  A failure changes nothing. */
int copy_send(struct copy_sender *s, struct copy **copy, const struct codec *c,
              uint64_t version, const float *v, struct err *err);
/* A further reference keeps numbers and message unchanged while they are being
 * sent. */
struct copy *copy_ref(struct copy *c);
void copy_unref(struct copy *c); /* NULL is fine */

/* ---- the receiver ---- */

/* The caller sets the range, and zeros the rest.  It also owns the copy. */
struct copy_receiver {
    size_t first, n;
    uint8_t *message;
    size_t cap;
    float *decoded;
};

void copy_receiver_release(struct copy_receiver *r);
/* Returns the place for a message.  ERR_PROTO if it is too long. */
void *copy_receiver_place(struct copy_receiver *r, const struct codec *c,
                          size_t n_bytes, struct err *err);
/* Applies the untrusted message in that place to the copy.  ERR_PROTO if no
 * sender writes such bytes; the copy is unchanged then. */
int copy_receive(struct copy_receiver *r, const struct codec *c, size_t n_bytes,
                 float *copy, struct err *err);

#endif
