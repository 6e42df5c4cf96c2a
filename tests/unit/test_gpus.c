/* SPDX-License-Identifier: Apache-2.0 */
/* The GPUs of made-up machines, and the variables that their workers get. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/gpus.h"
#include "base/str.h"
#include "made_up_root.h"
#include "tap.h"

#include <sys/stat.h>
#include <unistd.h>

static const struct variable {
    const char *shown, *name;
} variables[] = {{"CUDA", "CUDA_VISIBLE_DEVICES"},
                 {"HIP", "HIP_VISIBLE_DEVICES"},
                 {"ROCR", "ROCR_VISIBLE_DEVICES"},
                 {"ZE", "ZE_AFFINITY_MASK"}};

/* Sets those variables that a text such as "CUDA=0,1 ZE=2" names. */
static void
set_only(const char *text)
{
    char value[256];

    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *at = strstr(text, variables[i].shown);

        unsetenv(variables[i].name);
        if (!at)
            continue;
        at = strchr(at, '=') + 1;
        str_printf(value, sizeof value, "%.*s", (int)strcspn(at, " "), at);
        setenv(variables[i].name, value, true);
    }
}

/* Describes what worker k gets: "NAME of COUNT: VARIABLE=VALUE ...". */
static const char *
show_group(const char *given, const char *groups, size_t k)
{
    static char shown[256];
    struct buf text = BUF_INIT(sizeof shown);
    char name[GPUS_CAP_NAME];
    struct gpus g;

    set_only(given);
    gpus_find(root, &g);
    if (gpus_set_groups(&g, groups, NULL) != 0)
        return "refused";
    buf_addf(&text, "%s of %zu:", g.n ? gpus_name(&g, k, name) : "none", g.n);
    if (gpus_take(&g, k) != 0)
        buf_adds(&text, " failed");
    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        if (getenv(variables[i].name))
            buf_addf(&text, " %s=%s", variables[i].shown,
                     getenv(variables[i].name));
    str_printf(shown, sizeof shown, "%s", text.data);
    buf_release(&text);
    return shown;
}

static const char *
show(const char *given, size_t k)
{
    return show_group(given, NULL, k);
}

static void
groups_are_dealt_in_turn(void)
{
    static const char *const wrong[] = {
        "",    "0,", "0+", "+1",    "0+0",
        "0 1", "-1", "3",  "all,0", "0+99999999999999999999"};

    start_over();
    is_str(show_group("CUDA=3,5,7", "2+0,1", 2), "7+3 of 3: CUDA=7,3",
           "groups count within the list, and wrap around");
    is_str(show_group("CUDA=3,5,7", "2+0,1", 1), "5 of 3: CUDA=5",
           "they may be unequal");
    is_str(show_group("CUDA=2,3 ROCR=2,3", "all", 1),
           "2+3 of 2: CUDA=2,3 HIP=0,1 ROCR=2,3", "HIP sees all of a group");
    is_str(show_group("", "all", 0), "none of 0:", "all may be none");
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        is_str(show_group("CUDA=3,5,7", wrong[i], 0), "refused", wrong[i]);
    ok(gpu_groups_count_idle("0+1,1+2,3", 5, 2) == 2, "idle GPUs are counted");
}

static void
sharing_is_known(void)
{
    struct gpus g = {.n = 4, .list = "1,10,1,2"};

    ok(!gpus_is_shared(&g, 0) && !gpus_is_shared(&g, 1), "GPUs of their own");
    ok(gpus_is_shared(&g, 2), "a GPU that is listed twice is shared");
    ok(gpus_is_shared(&g, 5), "so is that of a worker too many");
    g.groups = "0+1,3,1";
    ok(!gpus_is_shared(&g, 1) && gpus_is_shared(&g, 2), "groups may overlap");
}

static void
lists_are_dealt_in_turn(void)
{
    static const struct {
        const char *given, *gets, *what;
    } cases[] = {
        {"", "none of 0:", "no GPU, no variable"},
        {"CUDA=3,5,", "5 of 2: CUDA=5", "the list wraps around"},
        {"CUDA=", "none of 0: CUDA=", "hidden GPUs stay hidden"},
        {"CUDA=-1", "none of 0: CUDA=-1", "also by a negative index"},
        {"CUDA=GPU-0,GPU-12345678-9abc",
         "GPU-12345678 of 2: CUDA=GPU-12345678-9abc",
         "a UUID is shortened only for users"},
        {"HIP=4,6", "6 of 2: HIP=6", "HIP's list"},
        {"CUDA=0 HIP=4,6", "6 of 2: CUDA=0 HIP=6", "HIP wins over CUDA"},
        {"ROCR=4,6", "6 of 2: HIP=0 ROCR=6", "the list of AMD's runtime"},
        {"HIP=0,1 ROCR=4,6", "1 of 2: HIP=1 ROCR=4,6", "HIP counts within it"},
        {"CUDA=0,1 ROCR=4,6", "1 of 2: CUDA=1 ROCR=4,6", "and so does CUDA"},
        {"ZE=0.0,0.1", "0.1 of 2: ZE=0.1", "Intel's tiles"},
        {"CUDA=2,3 ROCR=2,3 ZE=2,3", "3 of 2: CUDA=3 HIP=0 ROCR=3 ZE=3",
         "Slurm sets the variables of all vendors"},
    };

    start_over();
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        is_str(show(cases[i].given, 3), cases[i].gets, cases[i].what);
}

static void
nvidia_has_device_files(void)
{
    char path[256];

    start_over();
    put("/dev", "nvidiactl", "");
    put("/dev", "nvidia2", "");
    put("/dev", "nvidia5", "");
    str_printf(path, sizeof path, "%s/dev/nvidia3", root);
    ok(symlink("nowhere", path) == 0, "one more cannot be opened");
    is_str(show("", 1), "1 of 2: CUDA=1", "CUDA numbers them from 0");
    is_str(show("CUDA=1", 0), "1 of 1: CUDA=1", "a list takes their place");
    is_str(show("CUDA=", 0), "none of 0: CUDA=", "an empty one, too");
    is_str(show("ZE=0", 1), "1 of 2: CUDA=1 ZE=0", "another vendor's does not");
}

static void
wsl_has_a_program(void)
{
    char path[256], moved[256];

    start_over();
    put("/usr/lib/wsl/lib", "nvidia-smi",
        "#!/bin/sh\nfor i in 0 1 2; do echo \"GPU $i: Card\"; done\n");
    str_printf(path, sizeof path, "%s/usr/lib/wsl/lib/nvidia-smi", root);
    chmod(path, 0700);
    is_str(show("", 2), "2 of 3: CUDA=2", "WSL: nvidia-smi lists them");
    put("/usr/bin", "nvidia-smi", "");
    str_printf(moved, sizeof moved, "%s/usr/bin/nvidia-smi", root);
    ok(rename(path, moved) == 0, "Docker has the program elsewhere");
    setenv("PATH", "/bin:/usr/bin", true);
    is_str(show("", 2), "none of 0:", "PATH does not count outside of WSL");
    put("/dev", "dxg", "");
    is_str(show("", 2), "2 of 3: CUDA=2", "but it does with WSL's device");
}

static void
device_files_may_be_missing_or_surplus(void)
{
    char path[256];

    start_over();
    put("/usr/bin", "nvidia-smi",
        "#!/bin/sh\nfor i in 0 1; do echo \"GPU $i: Card\"; done\n");
    str_printf(path, sizeof path, "%s/usr/bin/nvidia-smi", root);
    chmod(path, 0700);
    setenv("PATH", "/usr/bin", true);
    put("/proc/driver/nvidia", "version", "");
    is_str(show("", 1), "1 of 2: CUDA=1", "a driver has made no files yet");
    put("/dev", "nvidia0", "");
    put("/dev", "nvidia1", "");
    put("/dev", "nvidia2", "");
    is_str(show("", 2), "2 of 3: CUDA=2", "files need no program");
    put("/etc", "nv_tegra_release", "");
    is_str(show("", 2), "0 of 2: CUDA=0", "a Jetson has one for its display");
}

static void
put_amd_node(int node, int size, int architecture)
{
    char dir[64], text[128];

    str_printf(dir, sizeof dir, "/sys/class/kfd/kfd/topology/nodes/%d", node);
    str_printf(text, sizeof text,
               "simd_count %d\ngfx_target_version %d\ndrm_render_minor %d\n",
               size, architecture, 127 + node);
    put(dir, "properties", text);
}

static void
amd_has_a_topology(void)
{
    start_over();
    put_amd_node(0, 0, 0);        /* the processor */
    put_amd_node(1, 4, 100306);   /* the GPU inside it */
    put_amd_node(2, 192, 110000); /* a card without a device file */
    put_amd_node(3, 192, 110000);
    put_amd_node(4, 168, 110000);
    put("/dev/dri", "renderD128", "");
    is_str(show("", 1), "0 of 1: HIP=0", "AMD: the only GPU that is allowed");
    put("/dev/dri", "renderD130", "");
    put("/dev/dri", "renderD131", "");
    is_str(show("", 0), "1 of 2: HIP=1", "AMD: not the small GPU beside cards");
    is_str(show("", 1), "2 of 2: HIP=2", "AMD: the second card");
    is_str(show("CUDA=2", 1), "2 of 1: CUDA=2", "AMD: a list is obeyed");
}

static void
put_render_node(int number, const char *id, const char *address)
{
    char name[64], text[128];

    str_printf(name, sizeof name, "/sys/class/drm/renderD%d/device", number);
    str_printf(text, sizeof text, "PCI_ID=%s\nPCI_SLOT_NAME=%s\n", id, address);
    put(name, "uevent", text);
    str_printf(name, sizeof name, "renderD%d", number);
    put("/dev/dri", name, "");
}

static void
intel_has_render_nodes(void)
{
    start_over();
    put_render_node(128, "8086:A780", "0000:00:02.0");
    put_render_node(129, "1AF4:1050", "0000:01:00.0");
    is_str(show("", 1), "none of 0:", "Intel: no card, no variable");
    put_render_node(130, "8086:56A0", "0000:03:00.0");
    put_render_node(131, "8086:56A0", "0000:07:00.0");
    is_str(show("", 1), "1 of 2: ZE=1", "Intel: two cards");
}

int
main(void)
{
    if (!mkdtemp(root))
        return 1;
    lists_are_dealt_in_turn();
    groups_are_dealt_in_turn();
    sharing_is_known();
    nvidia_has_device_files();
    wsl_has_a_program();
    device_files_may_be_missing_or_surplus();
    amd_has_a_topology();
    intel_has_render_nodes();
    fs_remove(root, NULL);
    return done();
}
