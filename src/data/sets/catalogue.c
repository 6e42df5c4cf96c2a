/* SPDX-License-Identifier: Apache-2.0 */
/* Sizes and SHA-256 are those that TensorFlow Datasets publishes
 * (github.com/tensorflow/datasets, tensorflow_datasets/url_checksums). */
#include "data/sets/catalogue.h"

#include "base/str.h"

#include <string.h>

/* "gzip/emnist-letters-test-images-idx3-ubyte.gz" becomes
 * "letters/t10k-images-idx3-ubyte.gz": the names of MNIST in a folder for each
 * selection of characters. */
static bool
place_emnist(const char *member, char *to, size_t cap)
{
    static const char head[] = "gzip/emnist-", test[] = "test-";
    const char *selection = member + sizeof head - 1, *rest;
    bool is_test;

    if (strncmp(member, head, sizeof head - 1) != 0 ||
        !(rest = strchr(selection, '-')))
        return false;
    is_test = !strncmp(rest + 1, test, sizeof test - 1);
    return str_printf(to, cap, "%.*s/%s%s", (int)(rest - selection), selection,
                      is_test ? "t10k-" : "",
                      rest + 1 + (is_test ? sizeof test - 1 : 0));
}

const struct data_set catalogue[] = {
    {.name = "mnist",
     .about = "handwritten digits, 28x28",
     .samples = "60,000 + 10,000",
     .licence = "CC BY-SA 3.0",
     .address = {"https://ossci-datasets.s3.amazonaws.com/mnist/",
                 "https://storage.googleapis.com/cvdf-datasets/mnist/"},
     .file =
         {{"train-images-idx3-ubyte.gz", 9912422,
           "440fcabf73cc546fa21475e81ea370265605f56be210a4024d2ca8f203523609",
           NULL},
          {"train-labels-idx1-ubyte.gz", 28881,
           "3552534a0a558bbed6aed32b30c495cca23d567ec52cac8be1a0730e8010255c",
           NULL},
          {"t10k-images-idx3-ubyte.gz", 1648877,
           "8d422c7b0a1c1c79245a5bcf07fe86e33eeafee792b84584aec276f5a2dbc4e6",
           NULL},
          {"t10k-labels-idx1-ubyte.gz", 4542,
           "f7ae60f92e00ec6debd23a6088c31dbd2371eca3ffa0defaefb259924204aec6",
           NULL}}},
    {.name = "fashion-mnist",
     .about = "clothes, 28x28",
     .samples = "60,000 + 10,000",
     .licence = "MIT",
     .address = {"http://fashion-mnist.s3-website.eu-central-1.amazonaws.com/",
                 "https://github.com/zalandoresearch/fashion-mnist/raw/master/"
                 "data/fashion/"},
     .file =
         {{"train-images-idx3-ubyte.gz", 26421880,
           "3aede38d61863908ad78613f6a32ed271626dd12800ba2636569512369268a84",
           NULL},
          {"train-labels-idx1-ubyte.gz", 29515,
           "a04f17134ac03560a47e3764e11b92fc97de4d1bfaf8ba1a3aa29af54cc90845",
           NULL},
          {"t10k-images-idx3-ubyte.gz", 4422102,
           "346e55b948d973a97e58d2351dde16a484bd415d4595297633bb08f03db6a073",
           NULL},
          {"t10k-labels-idx1-ubyte.gz", 5148,
           "67da17c76eaffca5446c3361aaab5c3cd6d1c2608764d35dfb1850b086bf8dd5",
           NULL}}},
    {.name = "kmnist",
     .about = "Japanese characters, 28x28",
     .samples = "60,000 + 10,000",
     .licence = "CC BY-SA 4.0",
     .address = {"https://codh.rois.ac.jp/kmnist/dataset/kmnist/",
                 "http://codh.rois.ac.jp/kmnist/dataset/kmnist/"},
     .file =
         {{"train-images-idx3-ubyte.gz", 18165135,
           "51467d22d8cc72929e2a028a0428f2086b092bb31cfb79c69cc0a90ce135fde4",
           NULL},
          {"train-labels-idx1-ubyte.gz", 29497,
           "e38f9ebcd0f3ebcdec7fc8eabdcdaef93bb0df8ea12bee65224341c8183d8e17",
           NULL},
          {"t10k-images-idx3-ubyte.gz", 3041136,
           "edd7a857845ad6bb1d0ba43fe7e794d164fe2dce499a1694695a792adfac43c5",
           NULL},
          {"t10k-labels-idx1-ubyte.gz", 5120,
           "20bb9a0ef54c7db3efc55a92eef5582c109615df22683c380526788f98e42a1c",
           NULL}}},
    {.name = "emnist",
     .about = "handwritten letters and digits, 28x28",
     .samples = "up to 697,932 + 116,323",
     .licence = "none stated (NIST)",
     .address = {"https://biometrics.nist.gov/cs_links/EMNIST/"},
     .file =
         {{"gzip.zip", 561753746,
           "fb9bb67e33772a9cc0b895e4ecf36d2cf35be8b709693c3564cea2a019fcda8e",
           NULL}},
     .is_packed = true,
     .place = place_emnist},
    {.name = "cifar10",
     .about = "photos of 10 classes, 32x32",
     .samples = "50,000 + 10,000",
     .licence = "none stated",
     .address = {"https://www.cs.toronto.edu/~kriz/"},
     .file =
         {{"cifar-10-binary.tar.gz", 170052171,
           "c4a38c50a1bc5f3a1c5537f2155ab9d68f9f25eb1ed8d9ddda3db29a59bca1dd",
           NULL}}},
    {.name = "cifar100",
     .about = "photos of 100 classes, 32x32",
     .samples = "50,000 + 10,000",
     .licence = "none stated",
     .address = {"https://www.cs.toronto.edu/~kriz/"},
     .file =
         {{"cifar-100-binary.tar.gz", 168513733,
           "58a81ae192c23a4be8b1804d68e518ed807d710a4eb253b1f2a199162a40d8ec",
           NULL}}},
    {.name = "tiny-shakespeare",
     .about = "40,000 lines of plays, as one text",
     .samples = "1,115,394 characters",
     .licence = "public domain",
     .address = {"https://raw.githubusercontent.com/karpathy/char-rnn/master/"
                 "data/tinyshakespeare/"},
     .file =
         {{"input.txt", 1115394,
           "86c4e6aa9db7c042ec79f339dcb96d42b0075e16b8fc2e86bf0ca57e2dc565ed",
           NULL}}},
    {.name = NULL},
};

static const struct data_set *
find(const char *name, size_t n)
{
    for (const struct data_set *s = catalogue; s->name; s++)
        if (strlen(s->name) == n && !strncmp(s->name, name, n))
            return s;
    return NULL;
}

const struct data_set *
catalogue_find(const char *name)
{
    return find(name, strlen(name));
}

const struct data_set *
catalogue_of_path(const char *path)
{
    return find(path, strcspn(path, "/"));
}

uint64_t
catalogue_bytes(const struct data_set *set)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < SET_MAX_FILES && set->file[i].name; i++)
        sum += set->file[i].n_bytes;
    return sum;
}
