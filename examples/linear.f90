! SPDX-License-Identifier: Apache-2.0
! Fits y = 3 x - 1 by SGD, alone or as a worker; see ebsp-client(3).
!   gfortran -o linear linear.f90 -lebsp && ebsp run -n 2 -- ./linear

! What the program needs of <ebsp/client.h>.
module ebsp
  use, intrinsic :: iso_c_binding
  implicit none

  integer, parameter :: i32 = c_int32_t, i64 = c_int64_t
  integer(i32), parameter :: ebsp_ok = 0, ebsp_alone = 1, ebsp_again = 2
  integer(i32), parameter :: ebsp_order_keep = 1
  integer(i64), parameter :: for_ever = -1

  type, bind(c) :: ebsp_tensor
    type(c_ptr) :: name, dim
    integer(i32) :: n_dims, kind = 0, group = 0, reserved = 0
  end type
  type, bind(c) :: ebsp_start
    integer(i32) :: struct_size, tensor_stride
    type(c_ptr) :: tensor
    integer(i64) :: n_tensors, constants = 0, batches = 0, epochs = 0
    integer(i32) :: ahead = 0, optimizer = 0, n_groups = 0, reserved = 0
    integer(i64) :: samples = 0, data = 0
  end type
  type, bind(c) :: ebsp_memory
    integer(i32) :: struct_size, rank, workers, reserved
    type(c_ptr) :: push, offset
    integer(i64) :: n_floats, seed
  end type
  type, bind(c) :: ebsp_done
    integer(i32) :: struct_size, setting_stride = 0
    integer(i64) :: batches, samples
    real(c_double) :: loss = 0
    integer(i32) :: has_loss = 0, steps = 0
    integer(i64) :: data_ns = 0
    type(c_ptr) :: setting = c_null_ptr, absent = c_null_ptr
  end type
  type, bind(c) :: ebsp_order
    integer(i32) :: struct_size, flags, steps, reserved
    type(c_ptr) :: params
    real(c_double) :: lr_factor
    integer(i64) :: version, steps_done, limit_ns
  end type
  type, bind(c) :: ebsp_dealt
    integer(i32) :: struct_size, reserved = 0
    integer(i64) :: epoch, order = 0, from = 0, index = 0
  end type

  interface
    integer(i32) function ebsp_open(run, start, memory) bind(c)
      import
      type(c_ptr), intent(out) :: run
      type(ebsp_start), intent(in) :: start
      type(ebsp_memory), intent(inout) :: memory
    end function
    integer(i32) function ebsp_push(run, done) bind(c)
      import
      type(c_ptr), value :: run
      type(ebsp_done), intent(in) :: done
    end function
    integer(i32) function ebsp_wait(run, order, timeout_ms) bind(c)
      import
      type(c_ptr), value :: run
      type(ebsp_order), intent(inout) :: order
      integer(i64), value :: timeout_ms
    end function
    integer(i32) function ebsp_batch(run, dealt, timeout_ms) bind(c)
      import
      type(c_ptr), value :: run
      type(ebsp_dealt), intent(inout) :: dealt
      integer(i64), value :: timeout_ms
    end function
    subroutine ebsp_close(run) bind(c)
      import
      type(c_ptr), value :: run
    end subroutine
    type(c_ptr) function ebsp_client_error() bind(c)
      import
    end function
    integer(c_size_t) function strlen(text) bind(c)
      import
      type(c_ptr), value :: text
    end function
  end interface

contains

  ! Ends the program after a call that has failed.
  integer(i32) function checked(status)
    use, intrinsic :: iso_fortran_env, only: error_unit
    integer(i32), intent(in) :: status
    character(kind=c_char), pointer :: text(:)

    checked = status
    if (status >= 0) return
    call c_f_pointer(ebsp_client_error(), text, [strlen(ebsp_client_error())])
    write (error_unit, '(*(a))') text
    stop 1
  end function
end module

program linear
  use ebsp
  implicit none

  integer, parameter :: epochs = 10, batches = 32, batch = 8
  type(c_ptr) :: run
  type(ebsp_memory) :: memory
  logical :: alone
  real(c_float) :: w(2) = 0, x(batch), error(batch), movement(2)
  integer :: epoch, number, i

  call join
  do epoch = 0, epochs - 1
    number = -1
    do while (has_next(number))
      x = [(2.0 * (i * batches + number) / (batches * batch) - 1, &
            i = 0, batch - 1)]
      error = w(1) * x + w(2) - (3 * x - 1)
      movement = -0.4 * [sum(error * x), sum(error)] / batch
      w = w + movement
      if (.not. alone) call exchange(movement)
    end do
  end do
  print '("y = ", f0.2, " x ", sp, f0.2)', w
  call ebsp_close(run)

contains

  subroutine join
    character(5, c_char), target :: name = 'line' // c_null_char
    integer(i64), target :: length = size(w)
    type(ebsp_tensor), target :: line
    type(ebsp_start) :: start

    line = ebsp_tensor(c_loc(name), c_loc(length), n_dims=1)
    start = ebsp_start(c_sizeof(start), c_sizeof(line), c_loc(line), &
                       n_tensors=1, batches=batches, epochs=epochs)
    memory%struct_size = c_sizeof(memory)
    alone = checked(ebsp_open(run, start, memory)) == ebsp_alone
    if (.not. alone) call exchange([w])
  end subroutine

  ! Goes on to the next mini-batch of the epoch, if there is one.
  logical function has_next(current)
    integer, intent(inout) :: current
    type(ebsp_dealt) :: dealt
    integer(i32) :: status

    current = current + 1
    has_next = current < batches
    if (alone) return
    dealt = ebsp_dealt(c_sizeof(dealt), epoch=epoch)
    status = ebsp_again
    do while (status == ebsp_again)
      status = checked(ebsp_batch(run, dealt, for_ever))
    end do
    current = int(dealt%index)
    has_next = status == ebsp_ok
  end function

  ! Pushes the initial values or a movement, and takes the run's w.
  subroutine exchange(contribution)
    real(c_float), intent(in) :: contribution(:)
    real(c_float), pointer :: shared(:)
    type(ebsp_done) :: done
    type(ebsp_order) :: order
    integer(i32) :: status

    call c_f_pointer(memory%push, shared, shape(w))
    shared = contribution
    done = ebsp_done(c_sizeof(done), batches=1, samples=batch, steps=1)
    status = checked(ebsp_push(run, done))
    order%struct_size = c_sizeof(order)
    do while (checked(ebsp_wait(run, order, for_ever)) == ebsp_again)
    end do
    call c_f_pointer(order%params, shared, shape(w))
    if (iand(order%flags, ebsp_order_keep) == 0) w = shared
  end subroutine
end program
